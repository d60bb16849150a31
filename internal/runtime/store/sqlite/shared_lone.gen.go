// Code generated from ../postgres/shared_lone.go. DO NOT EDIT.

package sqlite

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// ReadLoneMessages is for package inbox, which retries and replays many keys together.
func (s Inbox[Tx]) ReadLoneMessages(
	ctx context.Context, tx Tx, numbers []int64, maxPayload int,
) ([]inboxstore.DeadMessage, error) {
	rows, err := s.queriesIn(tx).ListLoneMessages(ctx,
		outboxdb.ListLoneMessagesParams{Numbers: toList(numbers), MaxPayload: int64(maxPayload)})
	return adapter.Map(rows, deadMessageOf), s.failed("inbox: read stored messages", err)
}

// LockHolds is for package inbox.
func (s Inbox[Tx]) LockHolds(
	ctx context.Context, tx Tx, consumer string, ids []outbox.ID,
) ([]inboxstore.Hold, error) {
	rows, err := s.queriesIn(tx).LockHolds(ctx,
		outboxdb.LockHoldsParams{Consumer: consumer, Ids: toIDs(ids)})
	return adapter.Map(rows, func(r *outboxdb.LockHoldsRow) inboxstore.Hold {
		return inboxstore.Hold{
			Consumer: consumer, ID: fromID(r.ID), Key: r.Key, Head: r.Head,
			Failures: int(r.Failures), Due: fromBool(r.Due),
		}
	}), s.failed("inbox: lock holds", err)
}

// LeaseHolds is for package inbox.
func (s Inbox[Tx]) LeaseHolds(
	ctx context.Context, tx Tx, consumer string, ids []outbox.ID, d time.Duration,
) error {
	return s.failed("inbox: lease holds", s.queriesIn(tx).LeaseHolds(ctx,
		outboxdb.LeaseHoldsParams{Consumer: consumer, Ids: toIDs(ids), DelayUs: d.Microseconds()}))
}

// DeleteHolds is for package inbox.
func (s Inbox[Tx]) DeleteHolds(ctx context.Context, tx Tx, consumer string, ids []outbox.ID) error {
	return s.failed("inbox: delete holds", s.queriesIn(tx).DeleteHolds(ctx,
		outboxdb.DeleteHoldsParams{Consumer: consumer, Ids: toIDs(ids)}))
}

// BeginReplays is for package inbox.
func (s Inbox[Tx]) BeginReplays(
	ctx context.Context, tx Tx, numbers []int64, text string,
) ([]int64, error) {
	db := s.queriesIn(tx)
	numbers, err := db.LockReplays(ctx, toList(numbers))
	if err == nil && len(numbers) > 0 {
		err = db.BeginReplays(ctx,
			outboxdb.BeginReplaysParams{Numbers: toList(numbers), LastError: text})
	}
	return numbers, s.failed("inbox: begin replays", err)
}

// ListAttempts is for package inbox.
func (s Inbox[Tx]) ListAttempts(
	ctx context.Context, consumer string, events []outbox.ID,
) (map[outbox.ID]inboxstore.ReadAttemptsResult, error) {
	rows, err := s.db.ListAttempts(ctx,
		outboxdb.ListAttemptsParams{Consumer: consumer, Ids: toIDs(events)})
	found := map[outbox.ID]inboxstore.ReadAttemptsResult{}
	for _, r := range rows {
		found[fromID(r.EventID)] = inboxstore.ReadAttemptsResult{
			Attempts: int32(r.Attempts), Age: fromMicros(r.AgeUs),
		}
	}
	return found, s.failed("inbox: list attempts", err)
}
