//go:build servers

package simulate_test

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// write completes a command that changes something.
const write = " --write --reason test"

func awaitIdle(r *simulate.Replica, stores float64) { r.AwaitGauge(metric.Stores, stores, "idle") }

func TestEachStoreDoesItsOwnWorkAndThenIdles(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		all := w.Add("a", "b")
		r := w.Start()
		for round := range int64(2) {
			for n, s := range all {
				event := s.Event()
				s.Await(event, s.Job(round))
				w.Want("response", r.Request(s.Location.Name), http.StatusOK)
				w.Want("effects in the other store", all[1-n].Applied(event), 0)
			}
			simulate.Pass(time.Minute)
			awaitIdle(r, 2)
			r.AwaitGauge(metric.Shards, 0)
		}
		for _, s := range all {
			w.Want("handlers run by one idempotency key", s.Applied("request"), 1)
		}
		w.Want("response for an unknown store", r.Request("c"), http.StatusNotFound)
	})
}

func TestIdleStoreFindsWorkThatNobodyAnnounces(t *testing.T) {
	const delay = 2 * time.Minute
	for name, c := range map[string]struct {
		enqueue func(*simulate.Store) string
		delayed bool
	}{
		"Event": {enqueue: func(s *simulate.Store) string { return s.Event() }},
		"Job":   {enqueue: func(s *simulate.Store) string { return s.Job(1) }},
		"DelayedEvent": {
			func(s *simulate.Store) string { return s.Event(outbox.After(delay)) }, true,
		},
		"DelayedJob": {func(s *simulate.Store) string { return s.Job(1, jobs.After(delay)) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate.Test(t, func(w *simulate.World) {
				b := w.Add("a", "b")[1]
				r := w.Start()
				simulate.Pass(time.Minute)
				awaitIdle(r, 2)
				label := c.enqueue(b)
				if c.delayed {
					simulate.Pass(delay - time.Second)
					w.Want("effects before the delay has passed", b.Applied(label), 0)
				}
				simulate.Pass(5 * time.Second)
				w.Want("effects", b.Applied(label), 1)
			})
		})
	}
}

func TestIdleStoreRunsTheTickThatItMissed(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		b := w.Add("a", "b")[1]
		b.Exec(`INSERT INTO job_control (name, last_tick)
			VALUES ('schedule:ledger.close', (unixepoch('subsec') - 2 * 86400) * 1000000)`)
		r := w.Start()
		b.Await("tick")
		awaitIdle(r, 2)
	})
}

func TestStoreStaysAwakeForALongReplay(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		a := w.Add("a")[0]
		var calls atomic.Int32
		w.Before = func(ctx context.Context, _, _ string) error {
			if calls.Add(1) == 1 {
				return outbox.Permanent(errors.New("park it"))
			}
			return simulate.Sleep(ctx, 25*time.Second) // a store idles after 15 s
		}
		w.Start()
		event := a.Event()
		simulate.Pass(time.Minute)
		w.Command(0, "inbox replay --all --store a"+write).Has("1 message")
		a.Await(event)
		w.Want("calls", calls.Load(), 2)
	})
}

func TestCancelledJobWithoutAHookLetsItsStoreIdle(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		a, id := w.Add("a")[0], uuid.New()
		a.Job(1, jobs.WithID(id), jobs.After(time.Hour))
		_, err := jobs.OperatorOf(a).Cancel(w.Context(), id)
		w.Must(err)
		r := w.Start()
		a.Await(a.Event(), a.Job(2))
		simulate.Pass(time.Minute)
		awaitIdle(r, 1)
	})
}

func TestIdleStoreAnswersAPollOfReleases(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.UseKafka()
		a := w.Add("a")[0]
		renewals := func() int {
			return a.Int("SELECT coalesce(max(attempts), 0) FROM inbox_attempt " +
				"WHERE consumer = 'handles:capturer'")
		}
		r := w.Start()
		eventually.True(w, "the first notice", func() bool { return renewals() > 0 })
		simulate.Pass(time.Minute)
		awaitIdle(r, 1)
		before := renewals()
		simulate.Pass(time.Minute)
		w.Want("renewals without a poll", renewals()-before, 0)
		a.Exec("INSERT INTO inbox_attempt (consumer, event_id, version, attempts) " +
			"SELECT 'polls:', a.event_id, a.version, 1 FROM inbox_attempt a LIMIT 1")
		simulate.Pass(15 * time.Second)
		w.Want("the notice was renewed", renewals() > before, true)
	})
}

func TestPausedQueueLetsItsStoreIdle(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		a := w.Add("a")[0]
		w.Command(0, "jobs pause chores --store a"+write)
		r := w.Start()
		job := a.Job(1)
		a.Await(a.Event())
		simulate.Pass(time.Minute)
		awaitIdle(r, 1)
		w.Want("effects during the pause", a.Applied(job), 0)
		w.Command(0, "jobs resume chores --store a"+write)
		a.Await(job)
	})
}
