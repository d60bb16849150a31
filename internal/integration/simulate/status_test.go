//go:build servers

package simulate_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/runtime/console"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

func TestStatusFollowsAFailureAndAStop(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.UseKafka()
		store := w.Single()
		var repaired atomic.Bool
		w.Before = func(context.Context, string, string) error {
			if !repaired.Load() {
				return errors.New("a bug")
			}
			return nil
		}
		r := w.Start()
		event := store.Event()
		simulate.Pass(time.Minute)
		w.Status().Has(`consumer capturer: waiting messages: 1.*\n.*a bug`)
		repaired.Store(true)
		w.Command(0, "inbox retry-now --consumer capturer"+write)
		store.Await(event)
		simulate.Pass(15 * time.Second)
		w.Status().Has(` running `).Lacks("attention")

		r.Stop()
		w.Status().Lacks(`^PROCESS`)
		w.Console(console.Config{})("/?all=1", "").Has(`(?s)id="processes".*stopped`)
		simulate.Pass(2 * time.Minute)
		w.Status().Has("consumer capturer: no process runs it")
	})
}

func TestStatusOfIdleStoresRaisesNoAlarm(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.UseKafka()
		b := w.Add("a", "b")[1]
		r := w.Start()
		b.Await(b.Event(), b.Job(1))
		simulate.Pass(3 * time.Minute)
		awaitIdle(r, 2)
		w.Status().Has(`^b idle`, `^PROCESS`).Lacks("command:")
		w.Status("--store b").Has(`^PROCESS`, `A running process starts one`).
			Lacks(`No relay is running`, `no process runs it`)
		r.Stop()
		b.Event()
		w.Status().Has(`store b: topic charges: no relay publishes it`)
	})
}

func TestStatusReportsAScheduleThatNoReplicaRuns(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.Add("a", "b")
		r := w.Start(func(c *service.Config) { c.Queues = []string{"chores"} })
		simulate.Pass(time.Minute)
		awaitIdle(r, 2)
		w.Status().Has(`command: work billing`).Lacks(`(?s)command:.*command:`)
	})
}

func TestFullStatusChecksTheServicesOwnMigrations(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.Add("a")
		pending := opening(func(o *stores.Opened) {
			o.CheckMigrations = func(context.Context) error { return errors.New("7 is pending") }
		})
		w.Command(2, "status", pending).Has(`^a unmigrated`)
		w.Command(2, "status --store a", pending).Has(`No pending events`, `7 is pending`)
	})
}

// opening changes each store that a process opens.
func opening(change func(*stores.Opened)) simulate.Change {
	return func(c *service.Config) {
		open := c.Stores.Open
		c.Stores.Open = func(ctx context.Context, db *stores.Database) (stores.Opened, error) {
			opened, err := open(ctx, db)
			if err == nil {
				change(&opened)
			}
			return opened, err
		}
	}
}

func TestStatusReportsOnlyJobsThatWaitForARetry(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		a := w.Add("a")[0]
		a.Job(1)
		a.Exec("UPDATE job SET state = 'running', attempts = 2")
		w.Status("--store a").Lacks(`retrying jobs`, `run-now`)
		w.Status("--store a --json").Has(`"queue":"chores".*"retrying":0.*"running":1`)
		a.Exec("UPDATE job SET state = 'ready'")
		w.Status("--store a").Has(`retrying jobs: 1`, `jobs run-now`)
	})
}

func TestStatusCountsTheIgnoredMessagesOfARetiredStore(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.UseKafka()
		a := w.Add("a")[0]
		w.List(stores.Location{Name: "gone", Retired: true})
		w.Start(toStore("gone"))
		a.Event()
		simulate.Pass(time.Minute)
		w.Status("--store a").Has(`IGNORED TYPE`)
		w.Status().Has(`IGNORED TYPE MESSAGES\ncapturer .* 1$`)
		w.Status("--json").Has(`^{"kind":"ignored","consumer":"capturer"`)
	})
}

func TestGaugesAddUpTheStores(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		for n, s := range w.Add("a", "b") {
			for range n + 1 {
				s.Event()
			}
		}
		r := w.Start(simulate.Roles("serve"))
		r.AwaitGauge(metric.Pending, 3, "charges")
		w.Start()
		r.AwaitGauge(metric.Pending, 0, "charges")
	})
}

// onEachTransport runs a test without a broker, and with one.
func onEachTransport(t *testing.T, test func(*simulate.World)) {
	t.Parallel()
	t.Run("Local", func(t *testing.T) { simulate.Test(t, test) })
	t.Run("Kafka", func(t *testing.T) {
		simulate.Test(t, func(w *simulate.World) {
			w.UseKafka()
			test(w)
		})
	})
}

func TestMessageWithoutAStoreRaisesAnAlert(t *testing.T) {
	onEachTransport(t, func(w *simulate.World) {
		a := w.Add("a")[0]
		r := w.Start(func(c *service.Config) {
			c.Stores.ForMessage = func(_ context.Context, m *outbox.Message) (string, error) {
				return m.Headers["tenant"], nil
			}
		})
		r.AwaitGauge(metric.StoreFailing, 0, "(unknown)")
		event := a.Event(outbox.WithHeader("tenant", "new"))
		r.AwaitGauge(metric.StoreFailing, 1, "(unknown)")
		w.Add("new")[0].Await(event)
		r.AwaitGauge(metric.StoreFailing, 0, "(unknown)")
		a.Event() // ForMessage returns no name
		r.AwaitGauge(metric.StoreFailing, 1, "(unknown)")
	})
}
