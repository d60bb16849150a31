package handlertx

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// Tx is a driver's open transaction. A driver may delay a step to share a round trip, and report
// its error from a later one. Undo, Leave and Commit fail if the handler ended the transaction.
type Tx interface {
	// Strict reports whether the isolation level is above READ COMMITTED.
	Strict() bool
	// Guard marks the start of the handler's work and, if the engine can, makes COMMIT fail.
	Guard(ctx context.Context) error
	// Undo rolls back to the mark.
	Undo(ctx context.Context) error
	// Leave prepares for the store's statements after the handler. A positive idle replaces the
	// limit on idleness. It returns ErrAborted if a failed statement requires Undo first.
	Leave(ctx context.Context, idle time.Duration) error
	// Commit commits and restores the session, at the latest when Runner.Begin returns.
	Commit(ctx context.Context) error
	// Diagnose returns the state after a failure. It may roll back.
	Diagnose(ctx context.Context, cause error) State
	// Interrupt tries to end the session, and with it a running statement and the transaction's
	// locks. It is called from another goroutine, and possibly again or after the transaction.
	Interrupt(ctx context.Context)
}

// State is the condition of a failed transaction.
type State int

// The results of Tx.Diagnose.
const (
	Failed      State = iota // for no reason but its error
	Ended                    // by the handler
	Conflicted               // by a deadlock or serialisation failure
	Lost                     // with its connection
	Unexplained              // rolled back; the driver can tell why if that happens again
)

// Work is the content of a transaction.
type Work[T Tx] struct {
	// Before, if set, runs ahead of the guard, so Undo keeps its locks.
	Before func(T) error
	Handle func(T) error
}

// Runner runs the handler transactions of one store.
type Runner[T Tx] struct {
	// Slots is nil if Begin has its own queue.
	Slots *Slots
	// Begin calls f in a new transaction, and rolls back if f fails or panics.
	Begin func(ctx context.Context, o Options, f func(T) error) error
}

// maxTries is how often Run tries a transaction that cannot be serialised.
const maxTries = 10

// Run commits w or returns an error, which may wrap ErrEnded, ErrConflict or ErrConnectionLost.
func (r Runner[T]) Run(ctx context.Context, o Options, w Work[T]) error {
	if err := CheckIsolation(o.Isolation); err != nil {
		return err
	}
	if r.Slots != nil {
		if err := r.Slots.Take(ctx, SlotOwner(o)); err != nil {
			return err
		}
		defer r.Slots.Release(SlotOwner(o))
	}
	for try := 1; ; try++ {
		again, err := r.try(ctx, withDefaults(ctx, o), w)
		if !again || try == maxTries {
			return err
		}
		if !waits.Sleep(ctx, waits.Backoff(try, 2*time.Millisecond, 200*time.Millisecond)) {
			return err
		}
	}
}

func (r Runner[T]) try(ctx context.Context, o Options, w Work[T]) (again bool, err error) {
	err = r.Begin(ctx, o, func(tx T) error {
		interrupted, stop := interruptIfLate(ctx, tx)
		defer stop()

		called, err := w.run(ctx, tx)
		isInDoubt := false
		if err == nil {
			if err = tx.Commit(ctx); err == nil {
				return nil
			}
			isInDoubt = errors.Is(err, ErrInDoubt)
		}

		switch state := tx.Diagnose(ctx, err); {
		case isInDoubt: // the transaction may be over, but the handler did not end it
			return err
		case state == Conflicted, state == Unexplained, state == Failed && err == ErrConflict:
			again = (tx.Strict() || state == Unexplained) && (o.Repeatable || !called)
			if errors.Is(err, ErrEnded) { // the server ended the transaction, not the handler
				return ErrConflict
			}
			return mark(ErrConflict, err)
		case state == Lost && !IsCancelled(err) && !interrupted.Load():
			return mark(ErrConnectionLost, err)
		case state == Ended && called:
			return mark(ErrEnded, err)
		}
		return err
	})
	return again, err
}

func (w Work[T]) run(ctx context.Context, tx T) (called bool, err error) {
	if w.Before != nil {
		if err := w.Before(tx); err != nil {
			return false, err
		}
	}
	if err := tx.Guard(ctx); err != nil {
		return false, err
	}
	return true, w.Handle(tx)
}

func mark(class, err error) error {
	if errors.Is(err, class) {
		return err
	}
	return fmt.Errorf("%w: %w", class, err)
}

// CleanUp returns a context for statements that must run even if ctx has ended.
func CleanUp(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
}
