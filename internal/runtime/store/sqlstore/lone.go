package sqlstore

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// ReadLoneMessages is for package inbox, which retries and replays many keys together.
func (s inbox) ReadLoneMessages(
	ctx context.Context, tx any, numbers []int64, maxPayload int,
) ([]inboxstore.DeadMessage, error) {
	rows, err := s.engine.In(tx).ListLoneMessages(ctx,
		query.ListLoneMessagesParams{Numbers: numbers, MaxPayload: int64(maxPayload)})
	return convert.Map(rows, deadMessageOf), s.failed("inbox: read stored messages", err)
}

// LockHolds implements consumerstore.LoneMessages.
func (s inbox) LockHolds(
	ctx context.Context, tx any, consumer string, ids []storage.ID,
) ([]consumerstore.Hold, error) {
	rows, err := s.engine.In(tx).LockHolds(ctx,
		query.LockHoldsParams{Consumer: consumer, Ids: ids})
	return convert.Map(rows, func(r *query.LockHoldsRow) consumerstore.Hold {
		return consumerstore.Hold{
			Consumer: consumer, ID: r.ID, Key: r.Key, Head: r.Head,
			Failures: r.Failures, Due: r.Due,
		}
	}), s.failed("inbox: lock holds", err)
}

// LeaseHolds implements consumerstore.LoneMessages.
func (s inbox) LeaseHolds(
	ctx context.Context, tx any, consumer string, ids []storage.ID, d time.Duration,
) error {
	return s.failed("inbox: lease holds", s.engine.In(tx).LeaseHolds(ctx,
		query.LeaseHoldsParams{Consumer: consumer, Ids: ids, DelayUs: d.Microseconds()}))
}

// DeleteHolds implements consumerstore.LoneMessages.
func (s inbox) DeleteHolds(ctx context.Context, tx any, consumer string, ids []storage.ID) error {
	return s.failed("inbox: delete holds", s.engine.In(tx).DeleteHolds(ctx,
		query.DeleteHoldsParams{Consumer: consumer, Ids: ids}))
}

// BeginReplays implements consumerstore.LoneMessages.
func (s inbox) BeginReplays(
	ctx context.Context, tx any, numbers []int64, text string,
) ([]int64, error) {
	db := s.engine.In(tx)
	numbers, err := db.LockReplays(ctx, numbers)
	if err == nil && len(numbers) > 0 {
		err = db.BeginReplays(ctx,
			query.BeginReplaysParams{Numbers: numbers, LastError: text})
	}
	return numbers, s.failed("inbox: begin replays", err)
}

// ListAttempts implements consumerstore.Store.
func (s inbox) ListAttempts(
	ctx context.Context, consumer string, events []storage.ID,
) (map[storage.ID]consumerstore.ReadAttemptsResult, error) {
	rows, err := s.db.ListAttempts(ctx,
		query.ListAttemptsParams{Consumer: consumer, Ids: events})
	found := map[storage.ID]consumerstore.ReadAttemptsResult{}
	for _, r := range rows {
		found[r.EventID] = consumerstore.ReadAttemptsResult{
			Attempts: int32(r.Attempts), Age: fromMicros(r.AgeUs),
		}
	}
	return found, s.failed("inbox: list attempts", err)
}
