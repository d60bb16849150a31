package sqlstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/outboxgen/outboxgen/internal/runtime/enclosing"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
)

// savepoint belongs to a call of Atomically that has joined a transaction.
type savepoint struct {
	call *enclosing.Call
	// send completes a statement with the name of the savepoint, and sends it.
	send func(ctx context.Context, verb string) error
}

var errUnwound = errors.New("outbox: the function passed to Atomically did not return")

// run keeps the writes of f only if f succeeds. If it cannot undo them, the whole transaction
// fails.
func (s savepoint) run(ctx context.Context, f func() error) (err error) {
	if err := s.send(ctx, "SAVEPOINT "); err != nil {
		err = fmt.Errorf("outbox: set a savepoint: %w", err)
		if ctx.Err() != nil { // the cancellation may have closed the connection
			return s.cleanUp(ctx, "SAVEPOINT ", err)
		}
		return err
	}
	s.call.Open(s.call.Raw)
	err = errUnwound // unless f returns
	defer func() {
		if err = cmp.Or(s.call.Finish(s.call.Limit, err), ctx.Err()); err == nil {
			if err = s.send(ctx, "RELEASE SAVEPOINT "); err != nil {
				err = fmt.Errorf("outbox: release a savepoint: %w", err)
			}
		}
		// PostgreSQL could continue after a conflict, but only a new transaction can resolve it.
		if handlertx.IsConflict(err) {
			s.call.Fail(err)
		}
		if err != nil && s.call.Failure() == nil {
			err = s.cleanUp(ctx, "ROLLBACK TO SAVEPOINT ", err)
		}
	}()
	return f()
}

// cleanUp sends a statement and releases the savepoint, after the call has failed with cause. If
// that is impossible, it fails the whole transaction. It returns the call's error.
func (s savepoint) cleanUp(ctx context.Context, verb string, cause error) error {
	ended := ctx.Err()
	ctx, cancel := handlertx.CleanUp(ctx)
	defer cancel()
	err := s.send(ctx, verb)
	if err == nil {
		err = s.send(ctx, "RELEASE SAVEPOINT ")
	}
	if err == nil {
		return cause
	}
	if ended != nil && !errors.Is(cause, ended) { // the driver or the function has replaced it
		cause = fmt.Errorf("%w: %w", ended, cause)
	}
	err = fmt.Errorf("%w (and the transaction cannot continue: %w)", cause, err)
	if handlertx.IsCancelled(cause) && !handlertx.IsConflict(err) {
		s.call.Cancel(err)
	} else {
		s.call.Fail(err)
	}
	return err
}
