package inbox

import (
	"context"
	"errors"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/handlertx"
)

// occupant is a transaction for handlers. It waits for a connection until began is set.
type occupant struct {
	ctx      context.Context
	cancel   context.CancelCauseFunc
	event    chance // the first, or zero for several keys
	queue    *startQueue
	index    int
	isReplay bool
	inShare  bool // it is for a stored message, and uses the retries' share of the pool
	onLoan   bool // it borrows a connection in place of that share
	wasSlow  bool
	entered  time.Time // set if inShare is
	began    time.Time

	hasSlowSlot bool // see permit.hasSlowSlot
	isRecheck   bool // it was slow, but need not wait for other slow handlers
	isOverLimit bool // it exceeds a slowLimit, and so is cancelled if it is slow again
}

func (o *occupant) hasRun(d time.Duration) bool {
	return !o.began.IsZero() && time.Since(o.began) >= d
}

// isNewerThan reports whether other began before o, and is still running.
func (o *occupant) isNewerThan(other *occupant) bool {
	return !other.began.IsZero() && other.began.Before(o.began) && other.ctx.Err() == nil
}

// inTurn runs a transaction for handlers, starting with that of the given event. It returns
// errCrowded or errLateTurn if the transaction was refused or cancelled for the sake of others.
func (i *Inbox[Tx]) inTurn(
	ctx context.Context, event chance, options TxOptions, run func(context.Context, Tx) error,
) error {
	for {
		if err := i.occupy(ctx, event, options, run); err != errMayBorrow {
			return err
		}
	}
}

// occupy is like inTurn, but can also return errMayBorrow, without having called run.
func (i *Inbox[Tx]) occupy(
	ctx context.Context, event chance, options TxOptions, run func(context.Context, Tx) error,
) (err error) {
	o := &occupant{ctx: ctx, event: event, queue: &i.crowd.deliveries}
	if p := i.ownPass(ctx); p.row != nil || options.Retry {
		o.queue, o.isReplay, o.inShare = &i.crowd.retries, p.isReplay, p.row != nil && options.Retry
		o.hasSlowSlot = p.hasSlowSlot
	}
	if i.crowd.cancelAfter > 0 {
		o.ctx, o.cancel = context.WithCancelCause(ctx)
		defer o.cancel(nil)
	}
	if !i.crowd.enter(o) {
		return errCrowded
	}
	if o.onLoan {
		options = handlertx.OnLoan(options, func(canLend bool) { i.crowd.decline(o, canLend) })
	}
	succeeded := false
	defer func() { i.crowd.leave(o, succeeded) }() // a handler may end the goroutine
	var refusal error
	_, err = i.store.InTx(o.ctx, InTxParams[Tx]{Options: options, Run: func(tx Tx) error {
		refusal = i.crowd.begin(o)
		if refusal != nil {
			return refusal
		}
		err := run(o.ctx, tx)
		if o.cancel != nil && errors.Is(err, handlertx.ErrAbandoned) {
			o.cancel(err) // so that the store interrupts the handler's statement
		}
		return err
	}})
	succeeded = err == nil
	if succeeded || errors.Is(err, ErrTxEnded) {
		return err
	}
	// The cause could be that of an enclosing handler, but errMayBorrow never cancels a handler.
	if cause := context.Cause(o.ctx); cause == errCrowded || cause == errMayBorrow {
		return cause
	}
	if refusal != nil {
		return refusal
	}
	return err
}
