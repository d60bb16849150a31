package sqlite

import (
	"cmp"
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

// DiscardDeadMessages also records the messages' events as handled.
func (db *operations) DiscardDeadMessages(
	ctx context.Context, q query.DiscardDeadMessagesParams,
) (int64, error) {
	if err := db.CountDeadAsHandled(ctx, q); err != nil {
		return 0, err
	}
	return db.Queries.DiscardDeadMessages(ctx, q)
}

func (db *operations) CountDeadMessages(
	ctx context.Context, q query.CountDeadMessagesParams,
) ([]*query.CountDeadMessagesRow, error) {
	q.Most = cmp.Or(q.Most, noLimit)
	return db.Queries.CountDeadMessages(ctx, q)
}
