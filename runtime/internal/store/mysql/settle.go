package mysql

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/store/storage"
)

func deleteEvents(ctx context.Context, db *queries, at []storage.Position) (int, error) {
	seqs, ids := eventColumns(at)
	n, err := db.conn.Delete(ctx, "outbox", "seq", seqs, toIDs(ids))
	return int(n), err
}

var lockDelayed = (*queries).LockDelayed

func (db *queries) DeleteDelayed(ctx context.Context, numbers []int64) error {
	_, err := db.conn.Delete(ctx, "outbox_delayed", "number", numbers, nil)
	return err
}
