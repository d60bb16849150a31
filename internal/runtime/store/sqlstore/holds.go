package sqlstore

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// LockHold implements consumerstore.Store.
func (s inbox) LockHold(
	ctx context.Context, tx any, h consumerstore.Hold,
) (consumerstore.Hold, error) {
	db, id := s.engine.In(tx), h.ID
	err := db.LockHold(ctx, query.LockHoldParams{Consumer: h.Consumer, ID: id, Key: h.Key})
	if err != nil {
		return h, s.failed("inbox: lock a hold", err)
	}
	r, err := db.ReadHold(ctx, query.ReadHoldParams{Consumer: h.Consumer, ID: id})
	h.Key, h.Head, h.Failures, h.Due = r.Key, r.Head, r.Failures, r.Due
	return h, s.failed("inbox: read a hold", err)
}

// ReadRetry returns a hold's first message and the time of its next retry, if the hold exists.
func (s inbox) ReadRetry(
	ctx context.Context, consumer string, hold storage.ID,
) (head int64, at time.Time, _ error) {
	r, err := s.db.ReadHold(ctx, query.ReadHoldParams{Consumer: consumer, ID: hold})
	if errors.Is(err, sql.ErrNoRows) {
		return 0, time.Time{}, nil
	}
	return r.Head, r.DueAt, s.failed("inbox: read a hold", err)
}

// SaveHold implements consumerstore.Store.
func (s inbox) SaveHold(
	ctx context.Context, tx any, p consumerstore.SaveHoldParams,
) (result consumerstore.SaveHoldResult, err error) {
	if db, h := s.engine.In(tx), p.Hold; h.Head == 0 {
		err = db.DeleteHold(ctx, query.DeleteHoldParams{Consumer: h.Consumer, ID: h.ID})
	} else {
		err = db.UpdateHold(ctx, query.UpdateHoldParams{
			Consumer: h.Consumer, ID: h.ID, Head: h.Head, Failures: h.Failures,
			DelayUs: p.Delay.Microseconds(),
		})
	}
	return result, s.failed("inbox: save a hold", err)
}

// ReadHeld implements consumerstore.Store.
func (s inbox) ReadHeld(
	ctx context.Context, tx any, p consumerstore.ReadHeldParams,
) (consumerstore.ReadHeldResult, error) {
	db, h := s.engine.In(tx), p.Hold
	if p.Key == "" {
		rows, err := db.ListMessagesByEvent(ctx, query.ListMessagesByEventParams{
			Consumer: h.Consumer, Ids: []storage.ID{h.ID}, Count: math.MaxInt32,
			MaxPayload: int64(p.MaxPayload),
		})
		held := slices.DeleteFunc(convert.Map(rows, deadMessageOf),
			func(d inboxstore.DeadMessage) bool { return !d.Blocking })
		slices.SortFunc(held,
			func(a, b inboxstore.DeadMessage) int { return cmp.Compare(a.Version, b.Version) })
		return consumerstore.ReadHeldResult{Messages: held},
			s.failed("inbox: read waiting messages", err)
	}

	rows, err := db.ListHeldByKey(ctx, query.ListHeldByKeyParams{
		Consumer: h.Consumer, Topic: p.Topic, Key: p.Key, Head: h.Head, Count: p.Limit,
		KeyTenant: p.KeyTenant, Passed: passedLines(p.Passed), MaxPayload: int64(p.MaxPayload),
	})
	return consumerstore.ReadHeldResult{Messages: convert.Map(rows, deadMessageOf)},
		s.failed("inbox: read waiting messages", err)
}

// ChangeHeld implements consumerstore.Store.
func (s inbox) ChangeHeld(
	ctx context.Context, tx any, p consumerstore.ChangeHeldParams,
) (result consumerstore.ChangeHeldResult, err error) {
	db := s.engine.In(tx)
	if p.Lock != 0 {
		if err := db.LockStoredMessage(ctx, p.Lock); err != nil {
			return result, s.failed("inbox: lock a stored message", err)
		}
	}
	for _, d := range p.Add {
		err := db.AddWaitingMessage(ctx, deadRowOf(&d))
		if err != nil {
			return result, s.failed("inbox: add a waiting message", err)
		}
	}
	if p.Waited > 0 && len(p.Add) > 0 {
		first := &p.Add[0]
		if err := db.BackdateWaitingMessage(ctx, query.BackdateWaitingMessageParams{
			Consumer: first.Consumer, EventID: first.ID, Version: int(first.Version),
			WaitedUs: p.Waited.Microseconds(),
		}); err != nil {
			return result, s.failed("inbox: record how long a message has waited", err)
		}
	}
	for _, d := range p.Failed {
		if err := db.FailWaitingMessage(ctx, query.FailWaitingMessageParams{
			Number: d.Number, Attempts: int(d.Attempts), LastError: d.Error,
		}); err != nil {
			return result, s.failed("inbox: update a waiting message", err)
		}
	}
	if len(p.Delete) > 0 {
		err = db.DeleteHeldMessages(ctx, p.Delete)
	}
	if len(p.DeleteBackoffs) > 0 && err == nil {
		err = db.DeleteBackoffs(ctx, p.DeleteBackoffs)
	}
	return result, s.failed("inbox: delete waiting messages", err)
}

// ReadStates implements consumerstore.Store.
func (s inbox) ReadStates(
	ctx context.Context, tx any, p consumerstore.WaitingMessagesParams,
) (consumerstore.ReadHeldResult, error) {
	rows, err := s.readAside(ctx, tx,
		func(ctx context.Context, db Queries) ([]*query.ReadMessageStatesRow, error) {
			return db.ReadMessageStates(ctx, p.Numbers)
		})
	states := convert.Map(rows, func(r *query.ReadMessageStatesRow) inboxstore.DeadMessage {
		return inboxstore.DeadMessage{
			Number: r.Number, Blocking: r.Blocking, Replays: int32(r.Replays),
		}
	})
	return consumerstore.ReadHeldResult{Messages: states},
		s.failed("inbox: check stored messages", err)
}

// ListHolds implements consumerstore.Store.
func (s inbox) ListHolds(
	ctx context.Context, p consumerstore.ListHoldsParams,
) (consumerstore.ListHoldsResult, error) {
	rows, err := s.db.ListHolds(ctx,
		query.ListHoldsParams{Consumer: p.Consumer, Count: p.Limit})
	holds := convert.Map(rows, func(r *query.ListHoldsRow) consumerstore.Hold {
		return consumerstore.Hold{Consumer: p.Consumer, ID: r.ID, Due: r.Due}
	})
	return consumerstore.ListHoldsResult{Holds: holds}, s.failed("inbox: list holds", err)
}

// ListResolvedHeads implements consumerstore.Store.
func (s inbox) ListResolvedHeads(
	ctx context.Context, p consumerstore.HoldsParams,
) (consumerstore.ListResolvedHeadsResult, error) {
	numbers, err := s.db.ListResolvedHeads(ctx, p.Consumer)
	return consumerstore.ListResolvedHeadsResult{Numbers: numbers},
		s.failed("inbox: check holds", err)
}

// MeasureHolds implements consumerstore.Store.
func (s inbox) MeasureHolds(
	ctx context.Context, p consumerstore.HoldsParams,
) (consumerstore.MeasureHoldsResult, error) {
	r, err := s.db.MeasureHolds(ctx, p.Consumer)
	return consumerstore.MeasureHoldsResult{Messages: r.Messages, Bytes: r.Bytes},
		s.failed("inbox: measure waiting messages", err)
}

// RetryWaitingMessages implements consumerstore.Operator.
func (s inbox) RetryWaitingMessages(
	ctx context.Context, p consumerstore.WaitingMessagesParams,
) (consumerstore.WaitingMessagesResult, error) {
	n, err := s.change(ctx, hurry, p.Numbers)
	return consumerstore.WaitingMessagesResult{Changed: int(n)},
		s.failed("inbox: retry messages", err)
}

// ParkWaitingMessages implements consumerstore.Operator.
func (s inbox) ParkWaitingMessages(
	ctx context.Context, p consumerstore.WaitingMessagesParams,
) (consumerstore.WaitingMessagesResult, error) {
	n, err := s.change(ctx, Queries.ParkHeldMessages, p.Numbers)
	return consumerstore.WaitingMessagesResult{Changed: int(n)},
		s.failed("inbox: park messages", err)
}

// ParkUnheldMessages implements consumerstore.Operator.
func (s inbox) ParkUnheldMessages(
	ctx context.Context, p consumerstore.WaitingMessagesParams,
) (consumerstore.WaitingMessagesResult, error) {
	n, err := s.change(ctx, Queries.ParkUnheldMessages, p.Numbers)
	return consumerstore.WaitingMessagesResult{Changed: int(n)},
		s.failed("inbox: park released messages", err)
}
