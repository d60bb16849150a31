package inbox

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/runtime/backoff"
	"github.com/outboxgen/outboxgen/runtime/internal/presence"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

var errReserved = fmt.Errorf("a command is changing the messages of the key: %w", ErrInFlight)

// ReserveKeys is for the operator commands. It stops the retries and replays of the messages' keys
// for a minute or, if reserved is false, lets them continue. The messages may belong to any
// consumer in the inbox's store.
func (i *Inbox[Tx]) ReserveKeys(ctx context.Context, messages []DeadMessage, reserved bool) error {
	notices := make([]ReadAttemptsParams, len(messages))
	for n := range messages {
		notices[n] = presence.Reservation(&messages[n])
	}
	// Concurrent commands must lock the rows in the same order.
	slices.SortFunc(notices, func(a, b ReadAttemptsParams) int {
		return cmp.Or(cmp.Compare(a.Consumer, b.Consumer), bytes.Compare(a.Event[:], b.Event[:]))
	})
	for some := range slices.Chunk(notices, holdsPerCheck) {
		_, err := inTime(ctx, recordTimeout, i.store.InTx, InTxParams[Tx]{
			Options: brief, Run: func(tx Tx) error { return i.reserve(ctx, tx, some, reserved) },
		})
		if presence.IsUnavailable(err) {
			return nil // the command relies on changing each key's first message last
		} else if err != nil {
			return fmt.Errorf("inbox: reserve keys: %w", err)
		}
	}
	return nil
}

func (i *Inbox[Tx]) reserve(
	ctx context.Context, tx Tx, notices []ReadAttemptsParams, reserved bool,
) (err error) {
	for _, notice := range notices {
		if reserved {
			_, err = i.store.CountFailure(ctx, tx, CountFailureParams(notice))
		} else {
			_, err = i.store.SetAttempts(ctx, tx,
				SetAttemptsParams{Consumer: notice.Consumer, Event: notice.Event})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// isReserved reports whether a command has reserved d's key, or the database cannot say.
func (i *Inbox[Tx]) isReserved(ctx context.Context, d *DeadMessage) bool {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	if i.holds.readsReservations.Load() {
		if r, ok := i.lone.readReservation(ctx, d); ok {
			return presence.IsReserved(r)
		}
	}
	r, err := i.store.ReadAttempts(ctx, presence.Reservation(d))
	i.holds.readsReservations.Store(!presence.IsUnavailable(err))
	return !presence.IsUnavailable(err) && (err != nil || presence.IsReserved(r))
}

// isReservedIn is isReserved within a transaction, which a missing right would abort. It therefore
// reports false unless the last call of isReserved had that right.
func (i *Inbox[Tx]) isReservedIn(ctx context.Context, tx Tx, key string) (bool, error) {
	if !i.holds.readsReservations.Load() {
		return false, nil
	}
	d := DeadMessage{Consumer: i.consumer, Message: outbox.Message{Key: key}}
	r, err := i.store.ReadAttemptsIn(ctx, tx, presence.Reservation(&d))
	if errors.Is(err, storage.ErrUnsupported) {
		return false, nil
	} else if isDenied(err) {
		i.holds.readsReservations.Store(false)
	}
	return presence.IsReserved(r), err
}

// AwaitHandler is for the operator commands. It waits until no handler is running for a message
// that a command has parked, and reports whether the event has been applied. Meanwhile it renews
// the reservation of the key. The message may belong to any consumer in the inbox's store.
func (i *Inbox[Tx]) AwaitHandler(ctx context.Context, d DeadMessage) (applied bool, _ error) {
	p := ClaimParams{Consumer: d.Consumer, Event: d.RecordID()}
	for try := 1; ; try++ {
		claim, err := inTime(ctx, recordTimeout, i.probeClaim, p)
		if presence.IsUnavailable(err) {
			r, err := i.store.Handled(ctx, HandledParams{Consumer: p.Consumer, Event: p.Event})
			return r.Handled, err
		}
		// A claim waits for a set that has the event.
		isRunning := claim == ClaimInFlight || errors.Is(err, context.DeadlineExceeded)
		if !isRunning || ctx.Err() != nil {
			return claim == ClaimDuplicate, cmp.Or(err, ctx.Err())
		}
		pause(ctx, backoff.Delay(try, 10*time.Millisecond, 500*time.Millisecond), nil)
		if err := i.ReserveKeys(ctx, []DeadMessage{d}, true); err != nil {
			return false, err
		}
	}
}

// probeClaim claims an event, and rolls the claim back. It returns storage.ErrUnsupported for older
// generated code, whose retries are not cancelled and could keep a command waiting for minutes.
func (i *Inbox[Tx]) probeClaim(ctx context.Context, p ClaimParams) (Claim, error) {
	claim, err := i.probe(ctx, func(tx Tx) (Claim, error) {
		if !i.holds.checksRows.Load() {
			_, err := i.store.ReadStates(ctx, tx, WaitingMessagesParams{Numbers: []int64{0}})
			if err != nil {
				return 0, err
			}
			i.holds.checksRows.Store(true)
		}
		r, err := i.store.Claim(ctx, tx, p)
		return r.Claim, err
	})
	if err != nil {
		return 0, withDeadline(ctx, err)
	}
	return claim, nil
}
