//go:build servers

package stores_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxlocal "github.com/outboxgen/outboxgen/runtime/publish/local"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

func TestMessageForAnUnknownStoreWaitsUntilItIsListedOrRetired(t *testing.T) {
	onEach(t, func(w *world) {
		w.add("a")
		var asked sync.Map
		r := w.start(func(c *service.Config) {
			c.Stores.ForMessage = func(_ context.Context, m *outbox.Message) (string, error) {
				asked.Store(m.Headers["tenant"], true)
				return m.Headers["tenant"], nil
			}
		})
		waits, passes := uuid.New(), uuid.New()
		r.enqueue("a", waits, outbox.WithHeader("tenant", "gone"))
		r.enqueue("a", waits, outbox.WithHeader("tenant", "new"))
		r.enqueue("a", passes, outbox.WithHeader("tenant", "a"))
		w.await("a event", passes)
		eventually.True(w, "a delivery", func() bool { _, ok := asked.Load("gone"); return ok })
		w.relist(stores.Location{Name: "gone", Retired: true})
		eventually.True(w, "its successor", func() bool { _, ok := asked.Load("new"); return ok })
		r.awaitGauge(metric.Handled, 1, "capturer", "other", "ignored")
		w.add("new")
		w.await("new event", waits)
		if got := w.count("a event", waits); got != 0 {
			w.Errorf("another store applied %d of the messages", got)
		}
	}, "schemas")
}

func TestFailingMessagesWaitInTheirOwnStore(t *testing.T) {
	onEach(t, func(w *world) {
		a := w.outside(w.add("a", "b")[0])
		var fixed atomic.Bool
		w.before = func(_ context.Context, store, _ string) error {
			if store == "a" && !fixed.Load() {
				return errors.New("not yet")
			}
			return nil
		}
		r := w.start()
		key := uuid.New()
		for _, name := range []string{"a", "b", "a", "b"} {
			r.enqueue(name, key)
		}
		eventually.True(w, "b's events", func() bool { return w.count("b event", key) == 2 })
		eventually.True(w, "two waiting messages", func() bool {
			found, err := parts.Of(a).Inbox.ListDeadMessages(w.Context(),
				inboxstore.ListDeadMessagesParams{
					Filter: inboxstore.Filter{State: inboxstore.StateAny},
					Limit:  9})
			w.must(err)
			return len(found.Messages) == 2
		})
		r.stop() // the next replica has to find them
		fixed.Store(true)
		w.start()
		eventually.True(w, "a's events", func() bool { return w.count("a event", key) == 2 })
	}, "schemas", "mysql", "sqlite")
}

func TestLocalTransportDeliversWithinEachStore(t *testing.T) {
	onEach(t, func(w *world) {
		for _, l := range w.add("a", "b") {
			w.must(w.event(w.Context(), w.outside(l), uuid.Max,
				outbox.WithID(outbox.DerivedID("shop", "invoice", "1"))))
		}
		r := w.start(func(c *service.Config) {
			c.Transport = outboxlocal.NewTransport(outboxlocal.TransportConfig{
				Publisher: outboxlocal.PublisherConfig{Independent: w.schemas},
			})
		})
		w.await("a event", uuid.Max)
		w.await("b event", uuid.Max)
		r.awaitStores("idle", 2)
	}, "schemas", "sqlite")
}

func TestStoreWhoseHandlersHangDoesNotStopTheConsumer(t *testing.T) {
	onEach(t, func(w *world) {
		a := w.outside(w.add("a", "b")[0])
		locked, unlock := context.WithCancel(w.Context())
		w.before = func(ctx context.Context, store, _ string) error {
			if store == "a" {
				select {
				case <-locked.Done():
				case <-ctx.Done():
				}
			}
			return ctx.Err()
		}
		var keys []uuid.UUID
		for range 100 {
			keys = append(keys, uuid.New())
			w.must(w.event(w.Context(), a, keys[len(keys)-1]))
		}
		r := w.start()
		w.awaitPublished(a)
		r.expectWork("b")
		unlock()
		for _, key := range keys {
			w.await("a event", key)
		}
	}, "schemas")
}

// Package simulate covers the local transport and Kafka.
func TestMessageWithoutAStoreRaisesAnAlert(t *testing.T) {
	t.Parallel()
	for name, connect := range map[string]func(*world) func(*service.Config){
		"NATS": useNATS, "webhook": useWebhooks,
	} {
		t.Run(name, func(t *testing.T) {
			w, key := newWorld(t, onSQLite), uuid.New()
			w.add("a")
			r := w.start(connect(w), func(c *service.Config) { c.Stores.ForMessage = byTenant })
			r.awaitGauge(metric.StoreFailing, 0, "(unknown)")
			r.enqueue("a", key, outbox.WithHeader("tenant", "new"))
			r.awaitGauge(metric.StoreFailing, 1, "(unknown)")
			w.add("new")
			w.await("new event", key)
			r.awaitGauge(metric.StoreFailing, 0, "(unknown)")
			r.enqueue("a", key) // ForMessage returns no name
			r.awaitGauge(metric.StoreFailing, 1, "(unknown)")
		})
	}
}
