package sqlite

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/portable"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func (db *operations) RemoveEvents(ctx context.Context, at []storage.Position) (int, error) {
	if len(at) == 0 {
		return 0, nil
	}
	seqs, ids := sqlstore.EventColumns(at)
	n, err := db.DeleteEvents(ctx, queries.DeleteEventsParams{Seqs: seqs, Ids: ids})
	return int(n), err
}

func (db *operations) MoveToDead(
	ctx context.Context, letters []eventstore.DeadLetterMove,
) (int, error) {
	return portable.MoveEachToDead(ctx, db, letters)
}

func (*operations) LockDelayed(_ context.Context, numbers []int64) ([]int64, error) {
	return numbers, nil
}
