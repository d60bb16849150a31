//go:build servers

package simulate_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/runtime/console"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

// pauseIn pauses or resumes the consumer in only one store, which no command does.
func pauseIn(w *simulate.World, s *simulate.Store, paused bool) {
	w.Helper()
	w.Must(events.NewCapturer(s.Store, nil).SetPaused(w.Context(), paused))
}

// toStore has the consumers handle every message in one store.
func toStore(name string) simulate.Change {
	return func(c *service.Config) {
		c.Stores.ForMessage = func(context.Context, *outbox.Message) (string, error) {
			return name, nil
		}
	}
}

func TestPauseHoldsEveryReplicaUntilItIsResumed(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.UseKafka()
		store := w.Single()
		w.Start()
		store.Await(store.Event())
		w.Command(0, "inbox pause capturer"+write)
		simulate.Pass(5 * time.Second) // a replica looks for a pause every 3 s
		event := store.Event()
		w.Start()
		simulate.Pass(time.Minute)
		w.Want("effects during the pause", store.Applied(event), 0)
		w.Status().Has(`consumer capturer: it is paused$`)
		w.Command(0, "inbox resume capturer"+write)
		store.Await(event)
	})
}

func TestPauseInOneStoreStopsTheSubscriber(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.UseKafka()
		all := w.Add("a", "b")
		pauseIn(w, all[1], true)
		r := w.Start()
		r.AwaitGauge(metric.ConsumerPaused, 1, "capturer")
		event := all[0].Event()
		simulate.Pass(time.Minute)
		awaitIdle(r, 2)
		w.Want("effects during the pause", all[0].Applied(event), 0)
		pauseIn(w, all[1], false)
		r.AwaitGauge(metric.ConsumerConnected, 1, "capturer")
		all[0].Await(event)
	})
}

func TestReportOnOneStoreShowsThePauseOfAnother(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.UseKafka()
		pauseIn(w, w.Add("a", "b")[1], true)
		w.Status("--store a").
			Has(`capturer: it is paused by another store; .*\n command: inbox resume capturer$`)
		w.Status().Has(`store b: consumer capturer: it is paused$`,
			`store a: consumer capturer: it is paused by another store;`)
		browse := w.Console(console.Config{Stores: []string{"a"}})
		simulate.Pass(time.Second)
		browse("/stores/a/", "").Has("by another store", `pause\?do=resume&amp;kind=consumer`)
		browse("/pause", "do=resume&kind=consumer&name=capturer&reason=x").Has(`^303$`)
		simulate.Pass(15 * time.Second)
		browse("/stores/a/", "").Has(`pause\?do=pause&amp;kind=consumer`)
		w.Status("--store a").Lacks("paused")
	})
}

func TestPauseOutlastsTheStoresThatFirstRecordedIt(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.UseKafka()
		w.Add("a")
		w.Command(0, "inbox pause capturer"+write)
		w.List(w.Create("b").Location)
		w.Command(0, "migrate --store b").Has(`b: Consumer capturer is paused`)
		w.List(stores.Location{Name: "a", Retired: true})
		w.Status().Has(`store b: consumer capturer: it is paused$`)

		w.List(stores.Location{Name: "c", URL: "file:" + w.TempDir() + "/absent/c"})
		w.Command(2, "inbox resume capturer --store b"+write).Has(`remove --store`)
		w.Command(2, "inbox resume capturer"+write).
			Has(`^Store b: 1 consumer was resumed`, `^A pause that remains in store c can keep`)
		w.Status("--store b").Has(`^The pauses of 1 of 2 stores`)
	})
}

func TestStoreThatStartsLateWithAPauseHandlesNoMessage(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.UseKafka()
		all := w.Add("a", "b")
		pauseIn(w, all[1], true)
		var reachable, resumed atomic.Bool
		w.Before = func(_ context.Context, store, label string) error {
			if !resumed.Load() {
				w.Errorf("store %s handled %s during its pause", store, label)
			}
			return nil
		}
		r := w.Start(toStore("b"), func(c *service.Config) {
			open := c.Stores.Open
			c.Stores.Open = func(ctx context.Context, db *stores.Database) (stores.Opened, error) {
				if db.Name == "b" && !reachable.Load() {
					return stores.Opened{}, errors.New("it is unreachable")
				}
				return open(ctx, db)
			}
		})
		event := all[0].Event()
		r.AwaitGauge(metric.ConsumerConnected, 1, "capturer")
		reachable.Store(true)
		r.AwaitGauge(metric.ConsumerConnected, 0, "capturer")
		simulate.Pass(time.Minute)
		resumed.Store(true)
		pauseIn(w, all[1], false)
		all[1].Await(event)
	})
}
