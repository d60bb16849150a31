package waiting

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/sizing"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/internal/dbcall"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const (
	duePage   = 100              // holds read at a time
	holdLease = 30 * time.Second // after which another process may try a hold too
)

// attemptFunc is the type of RetryConfig.Attempt.
type attemptFunc = func(context.Context, *outbox.Message, int) (Outcome, time.Duration, error)

// retryHold takes a due hold and retries its messages until one fails, which it returns. A split
// hold continues after the first failure of a message, as deliveries would, so that the failures of
// many tenants do not add up to a long wait for the others.
func (w *Store) retryHold(
	ctx context.Context, h Hold, r *Retrier, p *permit,
) (*entry, error) {
	stuck, err := w.retryUntilFailure(ctx, h, r, p)
	for err == nil && stuck != nil && stuck.number == 1 && w.splitsHolds() {
		var next *entry
		if next, err = w.retryUntilFailure(ctx, h, r, p); next == nil {
			break
		}
		stuck = next
	}
	return stuck, err
}

func (w *Store) retryUntilFailure(
	ctx context.Context, h Hold, r *Retrier, p *permit,
) (*entry, error) {
	if !w.holds.readsReservations.Load() {
		w.IsReserved(ctx, &DeadMessage{Consumer: w.consumer}) // for isReservedIn
	}
	var rows []DeadMessage
	var err error
	w.scheduler.RetryWaits(func() bool { // slow handlers may have all connections
		rows, err = w.takeHold(ctx, &h, p)
		return !errors.Is(err, context.DeadlineExceeded)
	})
	t := &keyRun{try: r.config.Attempt, permit: p, slots: r.places, suspects: 1}
	// A leased hold keeps a failure count above zero. If its first message has not failed, a crash
	// may have ended a turn, and any message of a set that was rolled back can be the cause.
	if len(rows) > 0 && h.Failures > 0 && rows[0].Error == "" && w.config.MaxAttempts > 0 {
		t.suspects = max(1, w.config.Set)
	}
	var stuck *entry
	began := time.Now()
	for maxBytes := firstPageBytes; err == nil && len(rows) > 0; maxBytes = sizing.ReadBytes {
		page, unread := w.readWaiting(ctx, h, rows, maxBytes, p)
		if len(page) == 0 { // the hold becomes due again, for any process
			_, err = w.settleHold(ctx, &h, nil, nil, 0)
			stuck, err = nil, cmp.Or(unread, err)
			break
		}
		tried := w.tryPage(ctx, t, page)
		if len(rows) == 1 && len(tried) == 1 && tried[0].Err == nil {
			p.releaseAfterSuccess()
			if w.lone.finish(context.WithoutCancel(ctx), h.ID, rows[0].Number) {
				return nil, nil
			}
		}
		stuck = firstFailure(tried)
		if ctx.Err() != nil { // the next process may try at once
			stuck = nil
		}
		limit := 0
		if stuck == nil && ctx.Err() == nil && (time.Since(began) < turnLength || t.suspects > 1) {
			limit = w.nextPageSize(len(tried))
		}
		rows, err = w.settleHold(ctx, &h, tried, stuck, limit)
	}
	if errors.Is(err, errNoChange) {
		err = nil
	}
	// No handler has run for a reserved key, or for a message that waits for an operator. The pause
	// after a failure would therefore only keep other keys from their retries.
	if stuck != nil && (stuck.Err == errReserved || w.config.IsHeld(stuck.Row)) {
		stuck = nil
	}
	return stuck, err
}

func (w *Store) takeHold(
	ctx context.Context, h *Hold, p *permit,
) (rows []DeadMessage, err error) {
	if taken, ok := w.lone.take(ctx, h.ID); ok {
		*h = taken.Hold
		return []DeadMessage{taken.row}, nil
	}
	if !p.acquire(ctx) {
		return nil, errNoChange
	}
	ctx, cancel := context.WithTimeout(ctx, dbcall.Timeout)
	defer cancel()
	err = w.withHold(ctx, *h, func(tx any, locked Hold) (err error) {
		*h = locked
		if h.Head == 0 || !h.Due {
			return errNoChange
		}
		locked.Failures = max(1, locked.Failures)
		rows, err = w.advance(ctx, tx, &locked, minPage, firstPageBytes, holdLease)
		h.Next = locked.Next
		return err
	})
	return rows, err
}

// readWaiting returns the events in the rows that loadPage selects, as this release decodes them.
// It stops before a message that cannot be decoded, unless that message is the first, which then
// is the whole page.
func (w *Store) readWaiting(
	ctx context.Context, h Hold, listed []DeadMessage, maxBytes int, p *permit,
) ([]*entry, error) {
	rows := make([]*DeadMessage, len(listed))
	for n := range listed {
		rows[n] = &listed[n]
	}
	rows, err := w.loadPage(ctx, rows, maxBytes, p)
	if err != nil {
		return nil, err
	}

	page, r := make([]*entry, 0, len(rows)), w.newReader()
	for n := range rows {
		m, err := r.Refresh(ctx, eventOf(asDelivered(*rows[n])))
		e := w.newEntry(rows[n], m)
		switch {
		case rows[n].ID != rows[0].ID:
		case rows[0].Number == h.Next.Head:
			e.number += h.Next.Failures
		case rows[0].Number == h.Head:
			e.number += h.Failures
		}

		switch {
		case err == nil, !w.inbox.HandlesVersion(m): // another release may know the version
			page = append(page, e)
		case n > 0:
			return page, nil
		default:
			e.Undecoded = err
			return append(page, e), nil
		}
	}
	return page, nil
}

// settleHold saves the results of a page. If limit is positive, it keeps the hold and returns up to
// that many further messages. Otherwise the hold becomes due when stuck is, or at once.
func (w *Store) settleHold(
	ctx context.Context, taken *Hold, tried []*entry, stuck *entry, limit int,
) (rows []DeadMessage, err error) {
	var applied []int64
	var failed []DeadMessage
	var head int64 // the first message that remains
	for _, e := range tried {
		if e.Err == nil {
			applied = append(applied, e.Row.Number)
			continue
		}
		if head == 0 {
			head = e.Row.Number
		}
		if ctx.Err() == nil && !errors.Is(e.Err, ErrInFlight) {
			w.noteFailure(ctx, e.Row, e.message, e.Err)
			failed = append(failed, *e.Row)
		}
	}
	change := w.deletion(applied)
	change.Failed = failed

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dbcall.Timeout)
	defer cancel()
	taken.Next = consumerstore.Backoff{}
	err = w.withHold(ctx, *taken, func(tx any, h Hold) error {
		if h.Head == 0 {
			return errNoChange
		}
		_, err := w.db.ChangeHeld(ctx, tx, change)
		h.Failures = 0
		switch {
		case err != nil:
		case limit > 0:
			h.Failures = 1
			rows, err = w.advance(ctx, tx, &h, limit, sizing.ReadBytes, holdLease)
			taken.Next = h.Next
		case stuck == nil:
			err = w.postpone(ctx, tx, &h, 0)
		default:
			h.Failures = stuck.number
			// These two must not lengthen the backoff of a failure.
			if w.inbox.LackedRoom(stuck.Err) || delivery.IsSnooze(stuck.Err) {
				h.Failures = max(1, stuck.number-1)
			}
			if w.isSplit(&h) {
				return w.scheduleFailed(ctx, tx, h, stuck, head)
			}
			err = w.postpone(ctx, tx, &h, stuck.delay)
			if err == nil && h.Head != head { // an operator has removed the message
				h.Failures = 0
				_, err = w.db.SaveHold(ctx, tx, consumerstore.SaveHoldParams{Hold: h})
			}
		}
		return err
	})
	return rows, err
}
