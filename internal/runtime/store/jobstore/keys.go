package jobstore

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
)

// LockKeys implements Statements for an engine that orders a key's jobs without a lock.
func (Base) LockKeys(context.Context, []ordering.Key) error { return nil }

// PruneKeyLocks implements DB for such an engine.
func (Base) PruneKeyLocks(context.Context) error { return nil }
