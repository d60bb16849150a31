//go:build servers

package stores_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
)

func TestEachStoreDoesItsOwnWorkAndThenIdles(t *testing.T) {
	onEach(t, func(w *world) {
		outside := w.outside(w.add("a", "b")[1])
		r := w.start()
		for range 2 {
			r.expectWork("a")
			r.expectWork("b")
			r.awaitStores("idle", 2)
			r.awaitGauge(metric.Shards, 0)
		}
		unannounced := uuid.New()
		w.must(w.event(w.Context(), outside, unannounced))
		w.await("b event", unannounced)
		if a, b := w.count("a request"), w.count("b request"); a != 1 || b != 1 {
			w.Errorf("one idempotency key ran %d and %d handlers, want one in each store", a, b)
		}
		if got := r.request("c"); got != http.StatusNotFound {
			w.Errorf("an unknown store got %d, want 404", got)
		}
	}, "schemas", "databases", "database/sql", "mysql")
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

// Package simulate tests what an idle store does with these answers.
func TestPeekReportsEachKindOfWork(t *testing.T) {
	onEach(t, func(w *world) {
		l, ctx := w.add("a")[0], w.Context()
		store := w.outside(l)
		expect := func(state string, ahead time.Duration, want eventstore.PeekResult) {
			w.Helper()
			got, err := parts.Of(store).Named.Peek(ctx, eventstore.PeekParams{Ahead: ahead})
			w.must(err)
			want.Channel = got.Channel
			if got != want {
				w.Errorf("%s: got %+v, want %+v", state, got, want)
			}
		}
		// A runner records its queue like this.
		w.execIn(l, "INSERT INTO job_control (name) VALUES ('worker:chores')")
		expect("empty", 0, eventstore.PeekResult{})

		id := uuid.New()
		w.must(w.job(ctx, store, 1, jobs.WithID(id), jobs.After(time.Hour)))
		w.must(w.event(ctx, store, uuid.New(), outbox.After(time.Hour)))
		expect("delayed", 0, eventstore.PeekResult{})
		expect("due soon", 2*time.Hour, eventstore.PeekResult{Events: true, Jobs: true})
		_, err := jobs.OperatorOf(store).Cancel(ctx, id)
		w.must(err)
		expect("cancelled job", 2*time.Hour, eventstore.PeekResult{Events: true})

		w.must(w.job(ctx, store, 2))
		w.must(jobs.OperatorOf(store).PauseQueue(ctx, "chores", true))
		expect("paused queue", 0, eventstore.PeekResult{})
		w.must(jobs.OperatorOf(store).PauseQueue(ctx, "chores", false))
		w.must(w.event(ctx, store, uuid.New()))
		due := eventstore.PeekResult{Events: true, Jobs: true}
		expect("due", 0, due)

		consumer := w.bind(store, nil).Consumers[0].Inbox.(interface {
			SetPaused(context.Context, bool) error
		})
		for _, due.Paused = range []bool{true, false} {
			w.must(consumer.SetPaused(ctx, due.Paused))
			expect("after a change of the consumer's pause", 0, due)
		}
		w.execIn(l, "INSERT INTO inbox_attempt (consumer, event_id, version, attempts) "+
			"SELECT 'polls:', a.event_id, a.version, 3 FROM inbox_attempt a LIMIT 1")
		due.Polls = 3
		expect("poll of releases", 0, due)
	}, "schemas", "database/sql", "mysql")
}
