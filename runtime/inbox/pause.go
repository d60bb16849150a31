package inbox

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

const (
	// pauses is a notice whose count is odd while the consumer is paused. Adding two renews it
	// without undoing a concurrent change. Only older generated code lets it expire.
	pauses       = "pauses:"
	pauseRenewal = time.Hour
)

// SetPaused pauses or resumes the consumer in every process that runs it with package service.
// The inbox itself still handles the messages that it is given, but Upkeep runs no handlers.
func (i *Inbox[Tx]) SetPaused(ctx context.Context, paused bool) error {
	notice := CountFailureParams(i.notice(pauses, ""))
	_, err := i.store.InTx(ctx, InTxParams[Tx]{Options: brief, Run: func(tx Tx) error {
		r, err := i.store.CountFailure(ctx, tx, notice)
		if err == nil && isOdd(r.Attempts) != paused {
			_, err = i.store.CountFailure(ctx, tx, notice)
		}
		return err
	}})
	if err != nil {
		return fmt.Errorf("inbox: pause or resume consumer %s: %w", i.consumer, err)
	}
	return nil
}

// Paused reports whether the consumer is paused. It returns false if the database role may not
// read the table inbox_attempt.
func (i *Inbox[Tx]) Paused(ctx context.Context) (bool, error) {
	r, err := i.readPause(ctx)
	return isOdd(r.Attempts), err
}

// KeepPause is Paused for a process that stops its subscriber during a pause. It then stands in for
// Upkeep: it renews the pause, and tells other releases which events this one handles.
func (i *Inbox[Tx]) KeepPause(ctx context.Context) (bool, error) {
	r, err := i.readPause(ctx)
	if !isOdd(r.Attempts) {
		return false, err
	}
	// The next call repeats a failed write.
	_ = i.reannounce(ctx)
	if r.Age > pauseRenewal {
		_ = i.renew(ctx, pauses, "", "")
	}
	return true, nil
}

// checkPause is Paused with a time limit, for Upkeep to call before it runs a handler.
func (i *Inbox[Tx]) checkPause(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	return i.Paused(ctx)
}

func (i *Inbox[Tx]) readPause(ctx context.Context) (ReadAttemptsResult, error) {
	r, err := i.store.ReadAttempts(ctx, i.notice(pauses, ""))
	if isDenied(err) || errors.Is(err, storage.ErrUnsupported) {
		return ReadAttemptsResult{}, nil
	}
	return r, err
}

func isOdd(n int32) bool { return n%2 == 1 }
