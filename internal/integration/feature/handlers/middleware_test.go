//go:build servers

package handlers_test

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

// countWrapped connects again, with middleware that counts its calls and first calls before.
func (w *world) countWrapped(before handler) *atomic.Int64 {
	w.connect(8)
	calls := new(atomic.Int64)
	storetest.Use(w.jobs,
		func(ctx context.Context, raw any, next func(context.Context) error) error {
			calls.Add(1)
			if err := before(tx{ctx, raw}); err != nil {
				return err
			}
			return next(ctx)
		})
	return calls
}

// middlewareOfOwnTxs runs a job that has no transaction, and begins one in each possible way.
func middlewareOfOwnTxs(w *world) {
	calls := w.countWrapped(func(t tx) error { return w.atomically(t, tx.write) })
	nested := func(t tx) error { return w.atomically(t, tx.write) }
	refuses := func(t tx) error { return errors.Join(t.write(), errRefused) }

	for name, begin := range map[string]func(context.Context, handler) error{
		"Atomically": w.atomically, "Transact": w.transact, "TransactSeparately": w.separately,
	} {
		w.want(name+" outside a handler", begin(w.Context(), tx.write), nil)
		w.want(name+": calls outside a handler", calls.Swap(0), int64(0))
		w.effects(1)

		run := func(ctx context.Context, _ *jobs.Attempt, _ jobs.Args) error {
			w.want(name+": the error", errors.Is(begin(ctx, refuses), errRefused), true)
			if name == "Transact" { // whose function has no context to join with
				return begin(ctx, tx.write)
			}
			return begin(ctx, nested)
		}
		kind, id := w.newJob()
		w.want(name, w.runJob(id, jobs.Config{}, jobs.Route{Type: kind, Run: run}), done)
		w.want(name+": calls", calls.Swap(0), int64(2))
		w.effects(2) // the middleware's and the job's, of the transaction that committed
	}
}

// middlewareOfSeparateTx has both the handler and the middleware begin a second transaction.
func middlewareOfSeparateTx(w *world) {
	calls := w.countWrapped(func(t tx) error { return w.separately(t, tx.write) })
	w.want("outcome", w.task()(func(t tx) error { return w.separately(t, tx.write) }), done)
	w.want("calls", calls.Load(), int64(2)) // for the handler's transaction, and its separate one
	w.effects(3)
}
