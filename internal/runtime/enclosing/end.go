package enclosing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
)

// Finish is like Close, but first waits until a running call returns or ctx ends.
func (t *Tx) Finish(ctx context.Context, err error) error {
	t.mu.Lock()
	t.raw = nil
	for t.inUse != nil && ctx.Err() == nil {
		changed := t.nextChange()
		t.mu.Unlock()
		await(ctx, changed)
		t.mu.Lock()
	}
	running := t.inUse != nil
	t.mu.Unlock()
	if running { // the owner must still recognise a shutdown or a timeout
		t.Fail(fmt.Errorf("%w: %w", errStillRunning, ctx.Err()))
	}
	return t.Close(err)
}

// Close takes the result of the code that ran since Open, and returns the result that counts. The
// owner must roll back if Failure then returns an error, even if the result wraps err.
func (t *Tx) Close(err error) error {
	t.mu.Lock()
	running := t.inUse != nil
	t.raw = nil
	t.mu.Unlock()
	if running { // half of that call's writes may be missing, or may still follow
		t.Fail(errStillRunning)
		if err != nil {
			return fmt.Errorf("%w, with the error: %v", t.Failure(), err)
		}
	}
	if err != nil && t.WasCancelled() {
		return &cancelledError{err, t.Failure()}
	}
	return cmp.Or(t.Failure(), err)
}

// Settle records whether the transaction is known to have committed, or the savepoint to have been
// released. Only the first call counts.
func (t *Tx) Settle(committed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.settled {
		t.settled, t.committed = true, committed
		t.notify()
	}
}

// Tries settles the transactions of a handler that the store may call again after a conflict.
type Tries struct{ last *Tx }

// Next returns the Tx for a new try. The previous try has been rolled back.
func (t *Tries) Next() *Tx {
	t.End(false)
	t.last = new(Tx)
	return t.last
}

// End settles the last try, if any. Only the first call counts.
func (t *Tries) End(committed bool) {
	if t.last != nil {
		t.last.Settle(committed)
	}
}

// Fail prevents the commit of the whole transaction, even if its owner ignores err.
func (t *Tx) Fail(err error) { t.fail(err, false) }

// Cancel is Fail for a transaction that was lost because a call's context ended. That is often the
// consequence of another error, as in an errgroup, so Close keeps the owner's error too.
func (t *Tx) Cancel(err error) { t.fail(err, true) }

func (t *Tx) fail(err error, cancelled bool) {
	for ; t != nil; t = t.outer {
		t.mu.Lock()
		if t.failure == nil || t.cancelled && !cancelled {
			t.failure, t.cancelled = err, cancelled
		}
		t.mu.Unlock()
	}
}

// Failure returns the first error that was passed to Fail, or else to Cancel.
func (t *Tx) Failure() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.failure
}

// WasCancelled reports whether the transaction has failed only through Cancel.
func (t *Tx) WasCancelled() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.cancelled
}

// cancelledError is the error of a function whose transaction was cancelled. It also wraps the
// cancellation, so that stores do not take the closed connection for an outage.
type cancelledError struct{ own, cancellation error }

func (e *cancelledError) Error() string {
	if errors.Is(e.own, e.cancellation) {
		return e.own.Error()
	}
	return fmt.Sprintf("%v; a call of Atomically was interrupted: %v", e.own, e.cancellation)
}

func (e *cancelledError) Unwrap() []error { return []error{e.own, e.cancellation} }

// OwnError returns a function's own error without the cancellation that Close has added. It keeps
// a timeout, which is a cause rather than a consequence.
func OwnError(err error) error {
	if err == nil {
		return nil
	}
	e, ok := errors.AsType[*cancelledError](err)
	if ok && errors.Is(e.cancellation, context.Canceled) {
		return e.own
	}
	return err
}
