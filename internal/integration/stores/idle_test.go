package stores_test

import (
	"context"
	"database/sql"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/service"
)

func TestEachStoreDoesItsOwnWorkAndThenIdles(t *testing.T) {
	onEach(t, func(w *world) {
		w.add("a", "b")
		r := w.start()
		for range 2 {
			r.expectWork("a")
			r.expectWork("b")
			r.awaitStores("idle", 2)
			r.awaitGauge(metrics.Shards, 0)
		}
		if a, b := w.count("a request"), w.count("b request"); a != 1 || b != 1 {
			w.Errorf("one idempotency key ran %d and %d handlers, want one in each store", a, b)
		}
		if got := r.request("c"); got != http.StatusNotFound {
			w.Errorf("an unknown store got %d, want 404", got)
		}
	})
}

func TestIdleStoreFindsWorkThatNobodyAnnounces(t *testing.T) {
	onEach(t, func(w *world) {
		outside := w.outside(w.add("a", "b")[1])
		r := w.start()
		const delay = 2 * time.Second
		now, later := uuid.New(), uuid.New()
		for _, step := range []struct {
			err  func() error
			call []any
		}{
			{func() error { return w.event(w.Context(), outside, now) }, []any{"b event", now}},
			{func() error { return w.job(w.Context(), outside, 1) }, []any{"b job 1"}},
			{func() error { return w.event(w.Context(), outside, later, outbox.After(delay)) },
				[]any{"b event", later}},
			{func() error { return w.job(w.Context(), outside, 2, jobs.After(delay)) },
				[]any{"b job 2"}},
		} {
			r.awaitStores("idle", 2)
			w.must(step.err())
			w.await(step.call...)
		}
	})
}

func TestWakeupReachesAnIdleStoreInAnotherProcess(t *testing.T) {
	onEach(t, func(w *world) {
		w.add("a", "b")
		withoutPolls := func(c *service.Config) { c.Stores.PollInterval = time.Hour }
		relay := w.start(withoutPolls)
		relay.awaitStores("idle", 2)
		api := w.start(withoutPolls, func(c *service.Config) { c.Roles = []string{"serve"} })
		api.expectWork("b")
		relay.awaitStores("ready", 1) // only the store that was named
	}, "schemas", "databases")
}

// ledger runs the scheduled job of the PostgreSQL fixture.
type ledger struct {
	postgres.BillingWorker
	h handlers
}

func (l ledger) RunLedgerCloseV1(
	ctx context.Context, _ postgres.LedgerCloseTx, _ postgres.LedgerCloseV1,
) error {
	return l.h(ctx, "tick")
}

func TestIdleStoreRunsTheTickThatItMissed(t *testing.T) {
	onEach(t, func(w *world) {
		b := w.add("a", "b")[1]
		w.exec(b.URL, `INSERT INTO "Of-b".job_control (name, last_tick)
			VALUES ('schedule:ledger.close', now() - interval '2 days')`)
		w.bind = func(s service.Store, h handlers) binding.Set {
			return postgres.Handlers{
				Billing: ledger{h: h}, Elsewhere: []string{"Capturer", "Mail", "Chores", "API"},
			}.Bind(s.(*postgres.Store))
		}
		r := w.start()
		w.await("b tick")
		r.awaitStores("idle", 2)
	}, "schemas")
}

func TestStoreStaysAwakeForALongReplay(t *testing.T) {
	onEach(t, func(w *world) {
		a := w.outside(w.add("a")[0]).(inbox.Operator)
		var calls atomic.Int32
		w.before = func(ctx context.Context, _, _ string) error {
			if calls.Add(1) == 1 {
				return outbox.Permanent(errors.New("park it"))
			}
			select { // several times the store's IdleAfter
			case <-time.After(2 * time.Second):
			case <-ctx.Done():
			}
			return ctx.Err()
		}
		r := w.start()
		key := uuid.New()
		r.enqueue("a", key)
		var dead []inbox.DeadMessage
		w.until("a dead message", func() bool {
			found, err := a.ListDeadMessages(w.Context(), inbox.ListDeadMessagesParams{Limit: 1})
			dead = found.Messages
			return err == nil && len(dead) > 0
		})
		_, err := a.ReplayDeadMessages(w.Context(),
			inbox.ReplayDeadMessagesParams{Consumer: "capturer", Numbers: []int64{dead[0].Number}})
		w.must(err)
		if w.await("a event", key); calls.Load() != 2 {
			w.Errorf("the handler ran %d times, want 2", calls.Load())
		}
	}, "sqlite")
}

func TestCancelledJobWithoutAHookLetsItsStoreIdle(t *testing.T) {
	onEach(t, func(w *world) {
		a, id := w.outside(w.add("a")[0]), uuid.New()
		w.must(w.job(w.Context(), a, 1, jobs.WithID(id), jobs.After(time.Hour)))
		_, err := jobs.Cancel(w.Context(), a.(jobs.Store), id)
		w.must(err)
		r := w.start()
		r.expectWork("a")
		r.awaitStores("idle", 1)
	}, "schemas", "mysql", "sqlite")
}

func TestIdleStoreAnswersAPollOfReleases(t *testing.T) {
	onEach(t, func(w *world) {
		l := w.add("a")[0]
		db, err := sql.Open(w.driver, l.URL)
		w.must(err)
		defer func() { _ = db.Close() }()
		renewed := func() (count int) {
			w.must(db.QueryRow("SELECT coalesce(max(attempts), 0) FROM inbox_attempt " +
				"WHERE consumer = 'handles:capturer'").Scan(&count))
			return count
		}
		w.start()
		w.until("the first notice", func() bool { return renewed() > 0 })
		before := renewed()
		w.exec(l.URL, "INSERT INTO inbox_attempt (consumer, event_id, version) "+
			"SELECT 'polls:', a.event_id, a.version FROM inbox_attempt a LIMIT 1")
		w.until("a renewal", func() bool { // the inbox renews at most every 10 s
			_, err := db.Exec("UPDATE inbox_attempt SET attempts = attempts + 1 " +
				"WHERE consumer = 'polls:'")
			return err == nil && renewed() > before
		})
	}, "databases", "mysql", "sqlite")
}

func TestPausedQueueLetsItsStoreIdle(t *testing.T) {
	onEach(t, func(w *world) {
		a := w.outside(w.add("a")[0])
		w.must(jobs.PauseQueue(w.Context(), a.(jobs.Store), "chores", true))
		r := w.start()
		r.in("a", func(ctx context.Context, s service.Store) error { return w.job(ctx, s, 1) })
		key := uuid.New()
		r.enqueue("a", key)
		w.await("a event", key)
		w.until("a look without jobs", func() bool {
			found, err := a.(storage.NamedStore).Peek(w.Context(), storage.PeekParams{})
			return err == nil && !found.Jobs
		})
		r.awaitStores("idle", 1)
		w.must(jobs.PauseQueue(w.Context(), a.(jobs.Store), "chores", false))
		w.await("a job", 1)
	}, "schemas", "mysql", "sqlite")
}
