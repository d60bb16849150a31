package inbox

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/env"
	"github.com/outboxgen/outboxgen/runtime/internal/handlertx"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const (
	// abandonAfter is how long a handler may take to return once its context has ended.
	abandonAfter = 2 * time.Second
	// maxAbandoned limits the goroutines, and with them the memory, that abandoned handlers keep.
	maxAbandoned = 1000
)

// watcher observes the context of a running call, until stop reports that the call has returned.
type watcher func(ctx context.Context) (stop func())

// below returns next, which it watches if middleware gives it a context that can end before parent.
// A nil watcher watches nothing.
func (w watcher) below(
	parent context.Context, next func(context.Context) error,
) func(context.Context) error {
	if w == nil {
		return next
	}
	return func(ctx context.Context) error {
		if ctx.Done() != parent.Done() {
			stop := w(ctx)
			defer stop()
		}
		return next(ctx)
	}
}

// newWatcher returns a watcher, and a context that ends if a call outlasts its own by abandonAfter.
func newWatcher() (_ watcher, late context.Context) {
	late, giveUp := context.WithCancelCause(context.Background())
	return func(ctx context.Context) func() {
		returned := make(chan struct{})
		unwatch := context.AfterFunc(ctx, func() {
			select {
			case <-returned:
			case <-time.After(abandonAfter):
				giveUp(ctx.Err())
			}
		})
		return func() {
			unwatch()
			close(returned)
		}
	}, late
}

// callOrAbandon returns the result of call, which handles m and must recover its own panics. With
// Config.CancelSlowAfter, it stops waiting soon after ctx has ended, so that a handler which
// ignores its context frees its place, its connection and the other messages of its transaction.
// Go cannot stop that handler, but the caller rolls back, and later statements of the handler fail.
//
// Middleware may give the handler a context that ends sooner. Call passes that one to its watcher,
// which is nil without the setting.
func (i *Inbox[Tx]) callOrAbandon(
	ctx context.Context, m *outbox.Message, call func(watcher) error,
) error {
	i.calledAt.Store(time.Now().UnixNano())
	i.scheduler.Handlers.Add(1)
	defer i.scheduler.Handlers.Add(-1)
	if i.config.CancelSlowAfter == 0 {
		return call(nil)
	}
	watch, late := newWatcher()
	stop := watch(ctx)
	defer stop()
	var err error
	returned, ended := false, make(chan struct{})
	go func() {
		defer close(ended)
		growStack(0)
		err = call(watch)
		returned = true
	}()
	select {
	case <-ended:
	case <-late.Done():
		if i.abandon(ctx, m, ended) {
			return fmt.Errorf("%w: %w", handlertx.ErrAbandoned, context.Cause(late))
		}
	}
	if !returned { // the handler has ended its goroutine, which the callers know how to count
		runtime.Goexit()
	}
	return err
}

// abandon gives up on a handler. If too many are running already, it waits, and reports false if
// the handler ends meanwhile.
func (i *Inbox[Tx]) abandon(ctx context.Context, m *outbox.Message, ended <-chan struct{}) bool {
	n := i.abandoned.Add(1)
	for ; n > maxAbandoned; n = i.abandoned.Add(1) {
		i.abandoned.Add(-1)
		select {
		case <-ended:
			return false
		case <-time.After(abandonAfter):
		}
	}
	slog.Warn("inbox: a handler ignores the end of its context, so its transaction was "+
		"rolled back without waiting for it; pass the context to every call that can block",
		"consumer", i.consumer, "handlers", n)
	// The delivery ends now, but status must list the handler until it has returned.
	running := env.BeginAttempt(context.WithoutCancel(ctx), i.consumer, m)
	go func() {
		<-ended
		running.End(nil)
		i.abandoned.Add(-1)
	}()
	return true
}
