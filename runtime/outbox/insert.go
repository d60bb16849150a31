package outbox

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Insert is for generated code. It encodes events, and passes their rows to a store's insert.
func Insert[Tx any, E Event](
	ctx context.Context, insert func(context.Context, Tx, []storage.Row) error, tx Tx, shards int,
	events []E,
) ([]ID, error) {
	rows, err := Encode(ctx, shards, events)
	if err != nil {
		return nil, err
	}
	if err := insert(ctx, tx, rows); err != nil {
		return nil, err
	}
	return storage.IDs(rows), nil
}

// InsertVersions is like [Insert] for the versions of one fact. It returns the first one's id.
func InsertVersions[Tx any, E Event](
	ctx context.Context, insert func(context.Context, Tx, []storage.Row) error, tx Tx, shards int,
	versions []E, opts []EnqueueOption,
) (ID, error) {
	rows, err := EncodeVersions(ctx, shards, versions, opts...)
	if err != nil {
		return ID{}, err
	}
	if err := insert(ctx, tx, rows); err != nil {
		return ID{}, err
	}
	return rows[0].ID, nil
}
