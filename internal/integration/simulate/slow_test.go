//go:build servers

package simulate_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/console"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// slowInbox does slow work before the handler's transaction, and so leaves SQLite's write lock free
// for the process's reports. If the work fails, slowInbox reports that as the handler's failure.
type slowInbox struct {
	*inbox.Inbox[*sql.Tx]
	work func(context.Context) error
}

type (
	workFailedKey struct{}
	eventKey      struct{} // gives the work the id of its event
)

func (i slowInbox) Handle(ctx context.Context, m *outbox.Message) (inbox.Outcome, error) {
	if err := i.work(context.WithValue(ctx, eventKey{}, m.ID)); err != nil {
		ctx = context.WithValue(context.WithoutCancel(ctx), workFailedKey{}, err)
	}
	return i.Inbox.Handle(ctx, m)
}

// slowWork makes the consumer of a single store call work at the start of each attempt.
func slowWork(w *simulate.World, work func(context.Context) error) simulate.Change {
	w.Before = func(ctx context.Context, _, _ string) error {
		err, _ := ctx.Value(workFailedKey{}).(error)
		return err
	}
	return func(c *service.Config) {
		consumer := &c.Handlers.Consumers[0]
		consumer.Inbox = slowInbox{consumer.Inbox.(*inbox.Inbox[*sql.Tx]), work}
	}
}

// watchGauge returns a change that records a gauge of the consumer, and a function that reads it.
func watchGauge(m *metrics.Metric) (simulate.Change, func() time.Duration) {
	g := &watchedGauge{metric: m}
	return func(c *service.Config) {
		c.Telemetry = func(context.Context) (metrics.Observer, func(context.Context) error, error) {
			return g, func(context.Context) error { return nil }, nil
		}
	}, func() time.Duration { return time.Duration(g.seconds.Load()) * time.Second }
}

type watchedGauge struct {
	metric  *metrics.Metric
	seconds atomic.Int64
}

func (g *watchedGauge) Observe(m metrics.Measurement) {
	if m.Metric == g.metric {
		g.seconds.Store(int64(m.Value))
	}
}

const waitingRows = "SELECT count(*) FROM inbox_dead WHERE blocking"

func TestHangingHandlerIsReportedFromItsFirstDelivery(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.UseKafka()
		store, id := w.Single(), uuid.New()
		var starts atomic.Int32
		var repaired atomic.Bool
		watch, oldestWait := watchGauge(metric.OldestWaiting)
		r := w.Start(watch, slowWork(w, func(ctx context.Context) error {
			starts.Add(1)
			for !repaired.Load() && ctx.Err() == nil {
				_ = simulate.Sleep(ctx, time.Second)
			}
			return ctx.Err()
		}))
		event := store.Event(outbox.WithID(id))
		key := strings.TrimPrefix(event, "event ")
		eventually.Equal(w, "attempts", starts.Load, 1)
		simulate.Pass(45 * time.Second)
		w.Status().Lacks(`SLOW HANDLER`, `attention`)

		simulate.Pass(105 * time.Second)
		row := fmt.Sprintf(`^capturer charge.created@1 %s \S+ `, id)
		w.Status().Has(row+`2m$`, `^consumer capturer .* 2m$`,
			`consumer capturer: a handler of charge.created@1 has been running for 2m.*After 5m`,
			`command: inbox list --waiting --consumer capturer`).Lacks(key)
		w.Status("--json").Has(fmt.Sprintf(`^{"kind":"slow_handler","consumer":"capturer",`+
			`"type":"charge.created@1","id":"%s","process":".+","running_seconds":1\d\d,`+
			`"timeout_seconds":300}`, id)).Lacks(key)
		w.Console(console.Config{})("/?all=1", "").
			Has(`has been running for 2m`, `(?s)id="slow".*`+id.String()).Lacks(key)

		// The first attempt ends after five minutes, and the retry of the stored message hangs too.
		simulate.Pass(5 * time.Minute)
		w.Want("waiting messages", store.Int(waitingRows), 1)
		w.Status().Has(row+`2m$`, `waiting messages: 1, the oldest for 7m`)
		w.Command(0, "inbox list --waiting --consumer capturer").Has(id.String())
		w.Want("minutes in the gauge", int(oldestWait().Minutes()), 7)

		repaired.Store(true)
		store.Await(event)
		r.AwaitGauge(metric.OldestRunning, 0, "capturer")
		simulate.Pass(30 * time.Second)
		w.Status().Has(`^consumer capturer .* 0s$`).Lacks(`SLOW HANDLER`, `attention`)
	})
}

func TestHandlerThatIgnoresItsTimeoutNeedsARestart(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.UseKafka()
		store := w.Single()
		watch, running := watchGauge(metric.OldestRunning)
		var starts atomic.Int32
		w.Start(watch, slowWork(w, func(context.Context) error {
			starts.Add(1)
			return simulate.Sleep(w.Context(), time.Hour)
		}))
		store.Event()
		eventually.Equal(w, "attempts", starts.Load, 1)
		simulate.Pass(6*time.Minute + 30*time.Second)
		w.Status().Has(`ignores its timeout of 5m; restart that process\n command: consume capt`)
		w.Want("minutes in the gauge", int(running().Minutes()), 6)
	})
}

// A handler that hangs in its transaction keeps a process on SQLite from writing its reports.
func TestHandlerThatHoldsTheWriteLockIsReported(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.UseKafka()
		store := w.Single()
		var starts atomic.Int32
		w.Before = func(ctx context.Context, _, label string) error {
			if !strings.HasPrefix(label, "event") {
				return nil
			}
			starts.Add(1)
			return simulate.Sleep(ctx, time.Hour)
		}
		watch, running := watchGauge(metric.OldestRunning)
		w.Start(watch)
		simulate.Pass(15 * time.Second)
		store.Event()
		eventually.Equal(w, "attempts", starts.Load, 1)
		simulate.Pass(4*time.Minute + 30*time.Second)
		w.Want("minutes in the gauge", int(running().Minutes()), 4)
		w.Status().Has(`slow handler.*SQLite's only write lock`).Lacks(`command: consume`)
	})
}

func TestHandlerThatHangsWithoutABrokerIsReported(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store := w.Single()
		watch, oldestPending := watchGauge(metric.Oldest)
		w.Start(watch, slowWork(w,
			func(context.Context) error { return simulate.Sleep(w.Context(), time.Hour) }))
		store.Event()
		simulate.Pass(6*time.Minute + 30*time.Second)
		w.Status().Has(`topic charges: `, `^capturer charge.created@1 .* 6m$`,
			`ignores its timeout`)
		w.Want("above the alert's threshold", oldestPending() > 5*time.Minute, true)
	})
}

func TestHangingRetriesLeaveRoomForAKeyThatRecovers(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.UseKafka()
		store := w.Single()
		var hanging sync.Map // the ids of the events that never finish
		var calls, failures atomic.Int64
		w.Start(slowWork(w, func(ctx context.Context) error {
			id := ctx.Value(eventKey{})
			if calls.Add(1) <= 12 {
				hanging.Store(id, true)
			}
			if _, hangs := hanging.Load(id); hangs {
				return simulate.Sleep(ctx, time.Hour)
			}
			if failures.Add(-1) >= 0 {
				_ = simulate.Sleep(ctx, 4*time.Second) // long enough to be stored
				return errors.New("a brief failure")
			}
			return nil
		}))
		for range 12 {
			store.Event()
		}
		simulate.Pass(6 * time.Minute)
		w.Want("waiting messages", store.Int("SELECT count(*) FROM inbox_dead"), 12)
		failures.Store(1)
		label := store.Event()
		simulate.Pass(30 * time.Second)
		w.Want("effects", store.Applied(label), 1)
	})
}

func TestWaitingMessagesUseMostOfTheConcurrency(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.UseKafka()
		store := w.Single()
		var failed sync.Map // the ids of the events whose first attempt has failed
		var running atomic.Int64
		var isRepaired atomic.Bool
		w.Start(slowWork(w, func(ctx context.Context) error {
			if !isRepaired.Load() {
				failed.Store(ctx.Value(eventKey{}), true)
				return errors.New("a failure")
			}
			if _, hasWaited := failed.Load(ctx.Value(eventKey{})); !hasWaited {
				return nil
			}
			running.Add(1)
			return simulate.Sleep(ctx, 4*time.Minute)
		}))
		for range 20 {
			store.Event()
		}
		simulate.Pass(15 * time.Second)
		w.Want("waiting messages", store.Int("SELECT count(*) FROM inbox_dead"), 20)
		isRepaired.Store(true)
		simulate.Pass(2 * time.Minute)
		w.Want("retries at once", running.Load(), int64(14))
		label := store.Event()
		simulate.Pass(10 * time.Second)
		w.Want("effects of a new event", store.Applied(label), 1)
	})
}

func TestPauseStopsRetriesWhileADeliveryHangs(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.UseKafka()
		store := w.Single()
		var hangs atomic.Bool
		var calls atomic.Int64
		w.Start(slowWork(w, func(ctx context.Context) error {
			calls.Add(1)
			if hangs.CompareAndSwap(true, false) {
				return simulate.Sleep(ctx, time.Hour)
			}
			return errors.New("a failure")
		}), func(c *service.Config) { c.Subscriber.MaxRetryDelay = time.Minute })
		store.Event()
		simulate.Pass(5 * time.Minute)
		// The waiting message is not due while the next event takes the turn to hang.
		store.Exec("UPDATE inbox_hold SET due_at = due_at + 3600000000")
		hangs.Store(true)
		store.Event()
		simulate.Pass(2 * time.Second)
		w.Command(0, "inbox pause capturer"+write)
		simulate.Pass(5 * time.Second)
		before := calls.Load()
		w.Command(0, "inbox retry-now --all"+write)
		simulate.Pass(time.Minute)
		w.Want("calls during the pause", calls.Load()-before, int64(0))
		// Only the pause held the retry back, not the hanging delivery.
		w.Command(0, "inbox resume capturer"+write)
		simulate.Pass(time.Minute)
		w.Want("a retry follows the pause", calls.Load() > before, true)
	})
}
