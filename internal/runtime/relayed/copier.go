package relayed

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Copier is the store of a catalogue with consumers.
type Copier interface {
	// CopyEvent copies only an event that is still in the outbox, so that a copy cannot restore
	// erased data.
	CopyEvent(ctx context.Context, of *storage.Item, rows []storage.Row) error
}
