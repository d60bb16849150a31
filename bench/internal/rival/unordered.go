package rival

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// enqueueUnordered enqueues orders as the code of a catalogue with "ordering: none" would. Insert
// is a store's InsertEvents.
func enqueueUnordered[Tx any](
	ctx context.Context, insert func(context.Context, Tx, []storage.Row) error, tx Tx,
	orders ...Order,
) error {
	const shards = 16 // of the benchmarks' catalogues
	rows, err := outbox.Encode(ctx, shards, orders)
	if err != nil {
		return err
	}
	for i := range rows {
		rows[i].Policy = eventstore.Policy{Unordered: true}.String()
	}
	return insert(ctx, tx, rows)
}
