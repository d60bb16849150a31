//go:build servers

package handlers_test

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/idempotency/idempotencytest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// helpers are a store's functions that run a transaction, on any driver.
type helpers struct {
	atomically, separately, transact func(context.Context, handler) error

	at        func(sql.IsolationLevel, handler) handler // calls the handler through AtomicallyAt
	batching  func(handler) inbox.Handler
	inTx      func(raw any) context.Context
	consuming func(
		name string, c inbox.Config, h func(tx, *outbox.Message) error,
	) inbox.Maintained
	middleware func(*slog.Logger) func(http.Handler) http.Handler
}

func helpersOf[Tx any](w *world, s store[Tx]) helpers {
	adapt := func(
		run func(context.Context, func(context.Context, Tx) error) error,
	) func(context.Context, handler) error {
		return func(ctx context.Context, h handler) error {
			return run(ctx, func(ctx context.Context, raw Tx) error { return h(tx{ctx, raw}) })
		}
	}
	return helpers{
		atomically: adapt(s.Atomically),
		separately: adapt(s.TransactSeparately),
		transact: func(ctx context.Context, h handler) error {
			return s.Transact(ctx, func(raw Tx) error { return h(tx{ctx, raw}) })
		},
		at: func(level sql.IsolationLevel, h handler) handler {
			return func(t tx) error {
				return s.AtomicallyAt(t, level,
					func(ctx context.Context, raw Tx) error { return h(tx{ctx, raw}) })
			}
		},
		batching: func(h handler) inbox.Handler {
			route := func(ctx context.Context, raw Tx, _ *outbox.Message) error {
				return h(tx{ctx, raw})
			}
			return inbox.New("books", s, map[string]inbox.Route[Tx]{"thing.happened@1": route}).
				Configure(inbox.Config{Batch: 8, CancelSlowAfter: w.cancelSlow})
		},
		consuming: func(
			name string, c inbox.Config, h func(tx, *outbox.Message) error,
		) inbox.Maintained {
			route := func(ctx context.Context, raw Tx, m *outbox.Message) error {
				return h(tx{ctx, raw}, m)
			}
			return inbox.New(name, s, map[string]inbox.Route[Tx]{"charge.created@1": route}).
				Configure(c)
		},
		inTx: func(raw any) context.Context { return outboxtest.InTx(w, s, raw.(Tx)) },
		middleware: func(l *slog.Logger) func(http.Handler) http.Handler {
			return idempotency.Middleware(s, &idempotency.Endpoint{Name: "pay", Unscoped: true},
				nil, idempotency.WithLogger(l))
		},
	}
}

// joining returns a handler that calls h through Atomically.
func (w *world) joining(h handler) handler {
	return func(t tx) error { return w.atomically(t, h) }
}

// record writes an effect and an event.
func (w *world) record(t tx) error { return cmp.Or(t.write(), w.emit(t)) }

// recorded checks the number of effects and events, and deletes them.
func (w *world) recorded(want int) {
	w.Helper()
	w.effects(want)
	w.want("events", w.count("outbox"), want)
	w.exec("DELETE FROM outbox")
}

// failing returns a handler that fails after h has succeeded.
func failing(h handler) handler { return func(t tx) error { return cmp.Or(h(t), errRefused) } }

func joins(w *world) {
	w.want("a failed handler", w.task()(failing(w.joining(w.record))), failed)
	w.recorded(0)
	w.want("outcome", w.task()(func(t tx) error {
		if w.kind == "set" {
			t.Context = *w.firstOfSet.Load()
		}
		return w.atomically(t, w.joining(w.record))
	}), done)
	switch w.kind {
	case "job", "completion":
		w.want("caused events", w.count("outbox JOIN job ON job.id = outbox.causation_id"), 1)
	case "endpoint":
		w.want("caused events", w.count("outbox WHERE causation_id IS NOT NULL"), 0)
	default:
		w.want("caused events", w.count("outbox JOIN inbox ON event_id = outbox.causation_id"), 1)
	}
	w.recorded(1)
}

// undoesOnlyItself runs calls that fail in each way, at two depths, between calls that succeed.
func undoesOnlyItself(w *world) {
	violate := sends("INSERT INTO effect VALUES (-1)")
	attempts := func(t tx) error {
		w.want("an error", w.atomically(t, failing(w.joining(w.record))), errRefused)
		w.want("a refused statement", w.atomically(t, func(t tx) error {
			return cmp.Or(w.record(t), violate(t))
		}) != nil, true)
		ctx, cancel := context.WithCancel(t)
		w.want("a cancelled context", w.atomically(ctx, func(t tx) error {
			defer cancel()
			return w.record(tx{context.WithoutCancel(t), t.raw})
		}), context.Canceled)
		func() {
			defer func() { w.want("a panic", recover(), errRefused) }()
			_ = w.atomically(t, func(t tx) error { panic(cmp.Or(w.record(t), errRefused)) })
		}()
		return w.atomically(t, w.record)
	}
	w.want("outcome", w.task()(func(t tx) error {
		return cmp.Or(w.record(t), attempts(t), w.atomically(t, attempts))
	}), done)
	w.recorded(3)
}

// inBatches delivers messages at once, so that most of them share a transaction.
func inBatches(w *world) {
	consumer := w.batching(func(t tx) error {
		_ = w.atomically(t, failing(w.record))
		return w.atomically(t, w.record)
	})
	var all sync.WaitGroup
	for range 12 {
		all.Go(func() {
			m := &outbox.Message{ID: uuid.New(), Type: "thing.happened", Version: 1}
			w.want("outcome", w.outcomeOf(consumer.Handle(w.Context(), m)), done)
		})
	}
	all.Wait()
	w.want("causes", w.count("inbox WHERE event_id IN (SELECT causation_id FROM outbox)"), 12)
	w.recorded(12)
}

func beginsItsOwn(w *world) {
	w.want("a failure", w.atomically(w.Context(), failing(w.joining(w.record))), errRefused)
	w.recorded(0)
	w.want("a success", w.atomically(w.Context(), func(t tx) error {
		w.want("a nested failure", w.atomically(t, failing(w.record)), errRefused)
		return w.atomically(t, w.record)
	}), nil)
	w.recorded(1)

	w.want("a test's transaction", w.transact(w.Context(), failing(func(t tx) error {
		return w.atomically(w.inTx(t.raw), w.record)
	})), errRefused)
	w.recorded(0)

	kind, id := w.newJob()
	run := func(ctx context.Context, job *jobs.Attempt, _ jobs.Args) error {
		w.want("before a checkpoint", w.atomically(ctx, w.record), nil)
		w.want("in a checkpoint", job.Checkpoint(ctx, "half",
			func(any) error { return cmp.Or(w.atomically(ctx, w.record), errRefused) }), errRefused)
		return cmp.Or(w.atomically(ctx, w.record), errRefused)
	}
	w.want("the job", w.runJob(id, jobs.Config{}, jobs.Route{Type: kind, Run: run}), failed)
	w.recorded(2)
}

func goroutinesTakeTurns(w *world) {
	w.want("outcome", w.task()(func(t tx) error {
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() { w.want("a success", w.atomically(t, w.joining(w.record)), nil) })
			all.Go(func() { w.want("a failure", w.atomically(t, failing(w.record)), errRefused) })
		}
		all.Wait()
		return nil
	}), done)
	w.recorded(3)
}

// endedInside ends the transaction in a joined call, and ignores the error.
func endedInside(w *world) {
	w.want("outcome", w.task()(writesThen(w.joining(tx.rollback), nil)), failed)
	w.effects(0)
}

// conflictInside ignores a conflict in a joined call, which must restart the whole handler.
func conflictInside(w *world) {
	conflict := sends("DO $$ BEGIN RAISE EXCEPTION USING ERRCODE = '40001'; END $$")
	if w.family == "mysql" {
		conflict = w.loseDeadlock
	}
	w.recovers(writesThen(w.joining(func(t tx) error { return w.disguise(conflict(t)) }), nil))
}

// failures collects the failures of a test.
type failures struct {
	testing.TB
	all []string
}

func (f *failures) Error(args ...any) { f.all = append(f.all, fmt.Sprint(args...)) }

// warnings returns a function that checks the warnings about the store since the last call.
func (w *world) warnings() func(want ...string) {
	f := &failures{TB: w}
	outboxtest.FailOnTransactionWarnings(f, w.jobs)
	return func(want ...string) {
		w.Helper()
		w.want(fmt.Sprint("the number of ", f.all), len(f.all), len(want))
		for n, got := range f.all[:min(len(f.all), len(want))] {
			w.want(got+" has the caller", strings.Contains(got, "_test.go:"), true)
			w.want(got+" has "+want[n], strings.Contains(got, want[n]), true)
		}
		f.all = nil
	}
}

func separateCommits(w *world) {
	other := w.helpers
	w.connect(8)
	expect := w.warnings()
	w.want("a deliberate one", w.task()(failing(func(t tx) error {
		return w.separately(t, w.record)
	})), failed)
	w.recorded(1)

	for _, run := range []func(context.Context, handler) error{w.transact, other.atomically} {
		w.want("outcome", w.task()(func(t tx) error { return run(t, w.record) }), failed)
		expect("TransactSeparately")
		w.recorded(0)
	}
	w.want("through another store", w.task()(failing(func(t tx) error {
		return other.separately(t, w.joining(w.record))
	})), failed)
	w.want("outside a handler", w.transact(w.Context(), w.record), nil)
	w.recorded(1)
	expect()
}

func transactFails(w *world) {
	w.want("outcome", w.task()(func(t tx) error {
		w.wantRefusal(w.transact(t, w.record))
		return w.atomically(t, func(t tx) error {
			w.wantRefusal(w.transact(t, w.record))
			return nil
		})
	}), done)
	w.recorded(0)
}

// wantRefusal checks that err is the refusal of a separate commit, which names both remedies.
func (w *world) wantRefusal(err error) {
	w.Helper()
	text := fmt.Sprint(err)
	w.want(text+" names the remedies",
		strings.Contains(text, "Atomically") && strings.Contains(text, "TransactSeparately"), true)
}

func undeclaredEmits(w *world) {
	expect := w.warnings()
	w.emits = []string{"charge.created@1"}
	w.want("outcome", w.task()(w.joining(w.record)), done)
	expect()
	w.emits = []string{}
	w.want("outcome", w.task()(w.joining(func(t tx) error {
		_, err := jobs.Enqueue(t, w.jobs, t.raw,
			chore{&jobs.Type{Name: "chore.skip", Version: 1, Queue: "unused", Args: chore{}}})
		return cmp.Or(err, w.record(t))
	})), done)
	expect("chore.skip@1", "charge.created@1")
	w.recorded(2)
}

func behindMiddleware(w *world) {
	var log strings.Builder
	protect := w.middleware(slog.New(slog.NewTextHandler(&log, nil)))
	r := idempotencytest.NewRequest("POST", "/", "")
	for _, status := range []int{503, 200, 200} {
		answer := httptest.NewRecorder()
		protect(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
			w.want("Atomically", w.atomically(r.Context(), w.record), nil)
			out.WriteHeader(status)
		})).ServeHTTP(answer, r)
		w.want("status", answer.Code, status)
	}
	w.recorded(1)
	w.want(log.String()+" reports unprotected writes", strings.Contains(log.String(), "TxFrom"),
		false)
}
