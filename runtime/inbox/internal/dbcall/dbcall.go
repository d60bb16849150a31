// Package dbcall limits the duration of the inbox's own database calls. After a failover, a
// connection can be broken without an error, and would never answer.
package dbcall

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
)

// Timeout is the usual limit.
const Timeout = 10 * time.Second

// Brief describes the inbox's own transactions, whose rows a frozen process must not keep locked.
var Brief = handlertx.Options{Idle: Timeout}

// InBriefTx calls run in a transaction with the options Brief.
func InBriefTx(ctx context.Context, store consumerstore.Store, run func(any) error) error {
	_, err := store.InTx(ctx, inboxstore.InTxParams[any]{Options: Brief, Run: run})
	return err
}

// Do calls a method of a store, and cancels the call after Timeout.
func Do[P, R any](ctx context.Context, call func(context.Context, P) (R, error), p P) (R, error) {
	return Within(ctx, Timeout, call, p)
}

// Within is Do with another limit.
func Within[P, R any](
	ctx context.Context, limit time.Duration, call func(context.Context, P) (R, error), p P,
) (R, error) {
	defer waits.Watch(ctx, "inbox database call", limit).Done()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return call(ctx, p)
}

// MarkTimeout makes the error of a call that timed out wrap context.DeadlineExceeded. Drivers
// close the connection on a time-out, which would otherwise pass for an outage.
func MarkTimeout(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != context.DeadlineExceeded || errors.Is(err, ctx.Err()) {
		return err
	}
	return fmt.Errorf("%w (%w)", err, ctx.Err())
}
