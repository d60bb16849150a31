// Code generated from ../postgres/shared_holds.go. DO NOT EDIT.

package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// LockHold implements inbox.Store.
func (s Inbox[Tx]) LockHold(
	ctx context.Context, tx Tx, h inboxstore.Hold,
) (inboxstore.Hold, error) {
	db, id := s.queriesIn(tx), toID(h.ID)
	err := db.LockHold(ctx, outboxdb.LockHoldParams{Consumer: h.Consumer, ID: id, Key: h.Key})
	if err != nil {
		return h, s.failed("inbox: lock a hold", err)
	}
	r, err := db.ReadHold(ctx, outboxdb.ReadHoldParams{Consumer: h.Consumer, ID: id})
	h.Key, h.Head, h.Failures, h.Due = r.Key, r.Head, int(r.Failures), fromBool(r.Due)
	return h, s.failed("inbox: read a hold", err)
}

// ReadRetry returns a hold's first message and the time of its next retry, if the hold exists.
func (s Inbox[Tx]) ReadRetry(
	ctx context.Context, consumer string, hold outbox.ID,
) (head int64, at time.Time, _ error) {
	r, err := s.db.ReadHold(ctx, outboxdb.ReadHoldParams{Consumer: consumer, ID: toID(hold)})
	if errors.Is(err, sql.ErrNoRows) {
		return 0, time.Time{}, nil
	}
	return r.Head, fromTime(r.DueAt), s.failed("inbox: read a hold", err)
}

// SaveHold implements inbox.Store.
func (s Inbox[Tx]) SaveHold(
	ctx context.Context, tx Tx, p inboxstore.SaveHoldParams,
) (result inboxstore.SaveHoldResult, err error) {
	if db, h := s.queriesIn(tx), p.Hold; h.Head == 0 {
		err = db.DeleteHold(ctx, outboxdb.DeleteHoldParams{Consumer: h.Consumer, ID: toID(h.ID)})
	} else {
		err = db.UpdateHold(ctx, outboxdb.UpdateHoldParams{
			Consumer: h.Consumer, ID: toID(h.ID), Head: h.Head, Failures: toInt(h.Failures),
			DelayUs: p.Delay.Microseconds(),
		})
	}
	return result, s.failed("inbox: save a hold", err)
}

// ReadHeld implements inbox.Store.
func (s Inbox[Tx]) ReadHeld(
	ctx context.Context, tx Tx, p inboxstore.ReadHeldParams,
) (inboxstore.ReadHeldResult, error) {
	db, h := s.queriesIn(tx), p.Hold
	if p.Key == "" {
		rows, err := db.ListMessagesByEvent(ctx, outboxdb.ListMessagesByEventParams{
			Consumer: h.Consumer, Ids: toIDs([]outbox.ID{h.ID}), Count: math.MaxInt32,
			MaxPayload: int64(p.MaxPayload),
		})
		held := slices.DeleteFunc(adapter.Map(rows, deadMessageOf),
			func(d inboxstore.DeadMessage) bool { return !d.Blocking })
		slices.SortFunc(held,
			func(a, b inboxstore.DeadMessage) int { return cmp.Compare(a.Version, b.Version) })
		return inboxstore.ReadHeldResult{Messages: held},
			s.failed("inbox: read waiting messages", err)
	}

	rows, err := db.ListHeldByKey(ctx, outboxdb.ListHeldByKeyParams{
		Consumer: h.Consumer, Topic: p.Topic, Key: p.Key, Head: h.Head, Count: toInt(p.Limit),
		MaxPayload: int64(p.MaxPayload),
	})
	return inboxstore.ReadHeldResult{Messages: adapter.Map(rows, deadMessageOf)},
		s.failed("inbox: read waiting messages", err)
}

// ChangeHeld implements inbox.Store.
func (s Inbox[Tx]) ChangeHeld(
	ctx context.Context, tx Tx, p inboxstore.ChangeHeldParams,
) (result inboxstore.ChangeHeldResult, err error) {
	db := s.queriesIn(tx)
	if p.Lock != 0 {
		if err := db.LockStoredMessage(ctx, p.Lock); err != nil {
			return result, s.failed("inbox: lock a stored message", err)
		}
	}
	for _, d := range p.Add {
		err := db.AddWaitingMessage(ctx, outboxdb.AddWaitingMessageParams(deadRowOf(&d)))
		if err != nil {
			return result, s.failed("inbox: add a waiting message", err)
		}
	}
	if p.Waited > 0 && len(p.Add) > 0 {
		first := &p.Add[0]
		if err := db.BackdateWaitingMessage(ctx, outboxdb.BackdateWaitingMessageParams{
			Consumer: first.Consumer, EventID: toID(first.ID), Version: toInt(first.Version),
			WaitedUs: p.Waited.Microseconds(),
		}); err != nil {
			return result, s.failed("inbox: record how long a message has waited", err)
		}
	}
	for _, d := range p.Failed {
		if err := db.FailWaitingMessage(ctx, outboxdb.FailWaitingMessageParams{
			Number: d.Number, Attempts: toInt(d.Attempts), LastError: d.Error,
		}); err != nil {
			return result, s.failed("inbox: update a waiting message", err)
		}
	}
	if len(p.Delete) > 0 {
		err = db.DeleteHeldMessages(ctx, toList(p.Delete))
	}
	return result, s.failed("inbox: delete waiting messages", err)
}

// ReadStates implements inbox.Store.
func (s Inbox[Tx]) ReadStates(
	ctx context.Context, tx Tx, p inboxstore.WaitingMessagesParams,
) (inboxstore.ReadHeldResult, error) {
	rows, err := s.readAside(ctx, s.queriesIn(tx),
		func(ctx context.Context, db *queries) ([]*outboxdb.ReadMessageStatesRow, error) {
			return db.ReadMessageStates(ctx, toList(p.Numbers))
		})
	states := adapter.Map(rows, func(r *outboxdb.ReadMessageStatesRow) inboxstore.DeadMessage {
		return inboxstore.DeadMessage{
			Number: r.Number, Blocking: fromBool(r.Blocking), Replays: int32(r.Replays),
		}
	})
	return inboxstore.ReadHeldResult{Messages: states},
		s.failed("inbox: check stored messages", err)
}

// ListHolds implements inbox.Store.
func (s Inbox[Tx]) ListHolds(
	ctx context.Context, p inboxstore.ListHoldsParams,
) (inboxstore.ListHoldsResult, error) {
	rows, err := s.db.ListHolds(ctx,
		outboxdb.ListHoldsParams{Consumer: p.Consumer, Count: toInt(p.Limit)})
	holds := adapter.Map(rows, func(r *outboxdb.ListHoldsRow) inboxstore.Hold {
		return inboxstore.Hold{Consumer: p.Consumer, ID: fromID(r.ID), Due: fromBool(r.Due)}
	})
	return inboxstore.ListHoldsResult{Holds: holds}, s.failed("inbox: list holds", err)
}

// ListResolvedHeads implements inbox.Store.
func (s Inbox[Tx]) ListResolvedHeads(
	ctx context.Context, p inboxstore.HoldsParams,
) (inboxstore.ListResolvedHeadsResult, error) {
	numbers, err := s.db.ListResolvedHeads(ctx, p.Consumer)
	return inboxstore.ListResolvedHeadsResult{Numbers: numbers}, s.failed("inbox: check holds", err)
}

// MeasureHolds implements inbox.Store.
func (s Inbox[Tx]) MeasureHolds(
	ctx context.Context, p inboxstore.HoldsParams,
) (inboxstore.MeasureHoldsResult, error) {
	r, err := s.db.MeasureHolds(ctx,
		outboxdb.MeasureHoldsParams{Consumer: p.Consumer, Holder: p.Consumer})
	return inboxstore.MeasureHoldsResult{Holds: r.Holds, Messages: r.Messages, Bytes: r.Bytes},
		s.failed("inbox: measure waiting messages", err)
}

// RetryWaitingMessages implements inboxstore.Operator.
func (s Inbox[Tx]) RetryWaitingMessages(
	ctx context.Context, p inboxstore.WaitingMessagesParams,
) (inboxstore.WaitingMessagesResult, error) {
	n, err := s.change(ctx, (*queries).HurryHolds, toList(p.Numbers))
	return inboxstore.WaitingMessagesResult{Changed: int(n)}, s.failed("inbox: retry messages", err)
}

// ParkWaitingMessages implements inboxstore.Operator.
func (s Inbox[Tx]) ParkWaitingMessages(
	ctx context.Context, p inboxstore.WaitingMessagesParams,
) (inboxstore.WaitingMessagesResult, error) {
	n, err := s.change(ctx, (*queries).ParkHeldMessages, toList(p.Numbers))
	return inboxstore.WaitingMessagesResult{Changed: int(n)}, s.failed("inbox: park messages", err)
}
