package jobstore

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Base has the operations that only some engines have. A store embeds it, and overrides those that
// its engine supports.
type Base struct{}

// Overflow returns eventstore.ErrUnsupported.
func (Base) Overflow(context.Context, Read) error { return eventstore.ErrUnsupported }

// Probe returns eventstore.ErrUnsupported.
func (Base) Probe(context.Context, []Probe) ([]Hit, error) { return nil, eventstore.ErrUnsupported }

// GuardsHeld returns 0, because the engine cannot tell.
func (Base) GuardsHeld(context.Context, int) (int, error) { return 0, nil }

// IndexReads returns -1, because the engine has no such counter.
func (Base) IndexReads(context.Context) (int64, error) { return -1, nil }

// NewlyTracked finds no jobs.
func (Base) NewlyTracked(context.Context, storage.ID) ([]int64, error) { return nil, nil }

// MayReadTracked returns true, because a refused read does not abort the transaction.
func (Base) MayReadTracked(context.Context) (bool, error) { return true, nil }
