package inbox

import (
	"cmp"
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/runtime/inbox/internal/schedule"
	"github.com/outboxgen/outboxgen/runtime/internal/delivery"
	"github.com/outboxgen/outboxgen/runtime/internal/handlertx"
	"github.com/outboxgen/outboxgen/runtime/internal/relayed"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// These errors match ErrInFlight, so that they cost no attempt and do not look like an outage.
var (
	errCrowded    = relayed.Mark(delivery.ErrCrowded, ErrInFlight)
	errNotStarted = relayed.Mark(delivery.ErrNotStarted, ErrInFlight)
)

// inScheduledTx runs a transaction for handlers when the scheduler allows it. It returns errCrowded
// or errNotStarted if the transaction gave way to others.
func (i *Inbox[Tx]) inScheduledTx(
	ctx context.Context, key schedule.AttemptKey, options TxOptions,
	run func(context.Context, Tx) error,
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	call := i.scheduler.Enter(ctx, cancel, requestOf(ctx, key, options))
	succeeded := false
	defer func() { i.scheduler.Leave(call, succeeded) }() // a handler may end the goroutine
	if err := ctx.Err(); err != nil {
		return cmp.Or(refusalOf(ctx), err)
	}
	options = i.scheduler.Pool.Attach(options)
	_, err := i.store.InTx(ctx, InTxParams[Tx]{Options: options, Run: func(tx Tx) error {
		i.scheduler.Begin(call)
		if err := refusalOf(ctx); err != nil {
			return err
		}
		err := run(ctx, tx)
		if errors.Is(err, handlertx.ErrAbandoned) {
			cancel(err) // so that the store interrupts the handler's statement
		}
		return err
	}})
	succeeded = err == nil
	if succeeded || errors.Is(err, ErrTxEnded) {
		return err
	}
	return cmp.Or(refusalOf(ctx), err)
}

func requestOf(ctx context.Context, key schedule.AttemptKey, o TxOptions) schedule.Request {
	info := delivery.From(ctx)
	r := schedule.Request{Key: key, IsRetry: o.Retry, Others: info.Others}
	// A program that calls Handle itself may not offer the message again, and so keeps waiting.
	isFromTransport := (info.Shared || info.Others != nil) && !info.Nested
	if isSingle := o.Repeatable && !o.Set; isSingle && isFromTransport {
		r.Arrived, r.TakesTurns = info.Arrived, info.Shared
	}
	return r
}

// refusalOf returns the reason for which the scheduler has cancelled ctx, or nil.
func refusalOf(ctx context.Context) error {
	switch context.Cause(ctx) {
	case delivery.ErrCrowded:
		return errCrowded
	case delivery.ErrNotStarted:
		return errNotStarted
	}
	return nil
}

// turnOf lets a relay wait until the consumer has capacity for m.
func (i *Inbox[Tx]) turnOf(m *outbox.Message) *relayed.Turn {
	key, created := schedule.AttemptKey{Event: m.ID}, m.CreatedAt
	return &relayed.Turn{Await: func(ctx context.Context) func() {
		return i.scheduler.AwaitTurn(ctx, key, created)
	}}
}

// findPool returns the slots of the store's pool, or nil if the store has none. It asks for a
// transaction with a cancelled context, so that it does not depend on the database.
func (i *Inbox[Tx]) findPool(ctx context.Context) *handlertx.Slots {
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	_, _ = i.store.InTx(ctx, InTxParams[Tx]{
		Options: i.scheduler.Pool.Attach(TxOptions{}), Run: func(Tx) error { return ctx.Err() },
	})
	return i.scheduler.Pool.Slots()
}
