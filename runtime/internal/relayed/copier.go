package relayed

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/store/storage"
)

// Copier is the store of a catalogue with consumers. Row is outbox.Row, which this package cannot
// import.
type Copier[Row any] interface {
	// CopyEvent copies only an event that is still in the outbox, so that a copy cannot restore
	// erased data.
	CopyEvent(ctx context.Context, of *storage.Item, rows []Row) error
}
