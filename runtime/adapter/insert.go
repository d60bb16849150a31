package adapter

import (
	"context"

	"github.com/outboxgen/outboxgen/runtime/internal/nodb"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Insert writes rows in tx by the store's insert function, and then calls [Enqueued].
func Insert[Tx any](
	ctx context.Context, bell *storage.Doorbell, tx Tx, rows []outbox.Row,
	insert func(context.Context, Tx, []outbox.Row) error,
) error {
	if recorder := nodb.For(ctx, bell); recorder != nil {
		recorder.Write(rows)
		return nil
	}
	if err := insert(ctx, tx, rows); err != nil {
		return err
	}
	Enqueued(bell, tx, rows)
	return nil
}
