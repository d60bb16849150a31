//go:build servers

package stores_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/kafkaenv"
	"github.com/outboxgen/outboxgen/internal/testenv/process"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	outboxlocal "github.com/outboxgen/outboxgen/runtime/publish/local"
	outboxwebhook "github.com/outboxgen/outboxgen/runtime/publish/webhook"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// carrier is a transport under test. Its count supports the limit in docs/reference/running.md.
type carrier struct {
	connect  func(*world) func(*service.Config) // sets up a broker
	waiting  int                                // messages of an unavailable store
	isPushed bool                               // they wait in the sender's outbox
}

func TestConsumersPassAnUnavailableStore(t *testing.T) {
	t.Parallel()
	testCarriers(t, map[string]carrier{
		"NATS":    {connect: useNATS, waiting: 1200}, // over the retries kept in memory
		"Kafka":   {connect: useKafka, waiting: 900}, // over the successors that one store keeps
		"local":   {connect: useLocal, waiting: 300, isPushed: true},
		"webhook": {connect: useWebhooks, waiting: 300, isPushed: true},
	})
}

func testCarriers(t *testing.T, all map[string]carrier) {
	for name, c := range all {
		e := engines["schemas"]
		t.Run(name+"/OwnKeys", func(t *testing.T) { c.testOwnKeys(newWorld(t, e)) })
		t.Run(name+"/SameKey", func(t *testing.T) { c.testSameKey(newWorld(t, e)) })
	}
}

// prepare lists the store "late", and returns its migration and a function that starts a replica.
func (over carrier) prepare(w *world) (migrate func(), start func() *replica) {
	late, migrate := w.create("late")
	w.relist(late)
	use := over.connect(w)
	return migrate, func() *replica {
		return w.start(use, func(c *service.Config) {
			c.Relay.MaxAttempts = 1 // waiting must use none
			c.Relay.Lease, c.Relay.PublishTimeout = 2*time.Minute, time.Minute
			c.Subscriber.MinRetryDelay, c.Subscriber.MaxRetryDelay = time.Second, time.Second
			c.Stores.ForMessage = byTenant
		})
	}
}

// testOwnKeys has one store publish to itself and to another, which becomes available later.
func (over carrier) testOwnKeys(w *world) {
	outside := w.outside(w.add("a")[0])
	migrate, start := over.prepare(w)
	ids, passes := make([]uuid.UUID, over.waiting), uuid.New()
	for i := range ids {
		ids[i] = uuid.New()
		w.must(w.event(w.Context(), outside, ids[i], outbox.WithHeader("tenant", "late")))
		if i == len(ids)-50 { // neither first nor last, where a relay might probe the topic
			w.must(w.event(w.Context(), outside, passes, outbox.WithHeader("tenant", "a")))
		}
	}
	start()
	w.await("a event", passes)
	migrate()
	for _, id := range ids {
		if w.await("late event", id); w.count("a event", id) > 0 {
			w.Fatal("another store applied a waiting message")
		}
	}
}

// testSameKey has two tenants use one key, and restarts the service while one of them waits.
func (over carrier) testSameKey(w *world) {
	sender, key := w.outside(w.add("sender", "a")[0]), uuid.New()
	migrate, start := over.prepare(w)
	var applied atomic.Int32
	w.before = func(ctx context.Context, store, _ string) error {
		if m := messageOf(ctx); store == "late" &&
			m.Headers["n"] != fmt.Sprint(applied.Add(1)-1) {
			w.Errorf("event %s was applied out of order", m.Headers["n"])
		}
		return nil
	}
	for n := range over.waiting {
		w.must(w.event(w.Context(), sender, key,
			outbox.WithHeader("tenant", "late"), outbox.WithHeader("n", fmt.Sprint(n))))
	}
	r := start()
	if !over.isPushed {
		w.awaitPublished(sender)
	}
	for n := 1; n <= 2; n++ {
		r.enqueue("a", key, outbox.WithHeader("tenant", "a"))
		eventually.True(w, "the other tenant's event",
			func() bool { return w.count("a event", key) >= n })
		if n == 1 {
			r.stop()
			r = start()
		}
	}
	migrate()
	w.awaitCalls(over.waiting, "late event", key)
	if got := w.count("late event", key); got != over.waiting {
		w.Errorf("the waiting tenant applied %d events, want %d", got, over.waiting)
	}
	if got := w.count("a event", key); got != 2 {
		w.Errorf("the other tenant applied %d events, want 2", got)
	}
}

// TestKafkaPassesALongBacklogOfOneKey has a store hang on a key, and then fail, with more messages
// than fit in memory.
func TestKafkaPassesALongBacklogOfOneKey(t *testing.T) {
	onEach(t, func(w *world) {
		const backlog = 1500
		outside, busy, other := w.outside(w.add("a", "b")[0]), uuid.New(), uuid.New()
		var fixed atomic.Bool
		w.before = func(ctx context.Context, store, _ string) error {
			if store == "b" && !fixed.Load() {
				<-ctx.Done()
			}
			return ctx.Err()
		}
		for range backlog {
			w.must(w.event(w.Context(), outside, busy, outbox.WithHeader("tenant", "b")))
		}
		r := w.start(useKafka(w), func(c *service.Config) {
			c.Stores.ForMessage = byTenant
			c.Subscriber.MaxWaiting, c.Subscriber.MaxHeldBytes = -1, 2<<20
			c.Subscriber.HandleTimeout = 2 * time.Second
		})
		w.awaitPublished(outside)
		r.enqueue("a", other, outbox.WithHeader("tenant", "a"))
		w.await("a event", other)
		fixed.Store(true)
		w.awaitCalls(backlog, "b event", busy)
	}, "schemas")
}

// awaitPublished waits for an empty outbox. Like awaitCalls, it fails only if progress stops,
// because the events of one key are published singly, which takes long on a busy machine.
func (w *world) awaitPublished(store service.Store) {
	w.Helper()
	const limit = 10_000
	for pending := limit; pending > 0; {
		eventually.True(w, fmt.Sprint("fewer than ", pending, " pending events"), func() bool {
			b, err := store.CountBacklog(w.Context(), storage.CountBacklogParams{Limit: limit})
			if err != nil || b.Pending >= pending {
				return false
			}
			pending = b.Pending
			return true
		})
	}
}

func byTenant(_ context.Context, m *outbox.Message) (string, error) {
	return m.Headers["tenant"], nil
}

func useNATS(*world) func(*service.Config) { return func(*service.Config) {} }

func useKafka(w *world) func(*service.Config) {
	options := []kgo.Opt{kgo.SeedBrokers(kafkaenv.New(w.T).Addresses()...)}
	return func(c *service.Config) {
		c.Transport = outboxkafka.NewTransport(options, outboxkafka.TransportConfig{Partitions: 1})
	}
}

func useLocal(*world) func(*service.Config) {
	return func(c *service.Config) {
		c.Transport = outboxlocal.NewTransport(outboxlocal.TransportConfig{})
	}
}

func useWebhooks(w *world) func(*service.Config) {
	port, err := process.FreePort()
	w.must(err)
	address := fmt.Sprint("127.0.0.1:", port)
	return func(c *service.Config) {
		c.Transport = outboxwebhook.NewTransport(outboxwebhook.TransportConfig{
			Listen: address, URL: "http://" + address,
			Secrets: []string{"whsec_c2VjcmV0IG9mIHRoZSB0ZXN0IG9mIHNldmVyYWwgc3RvcmVz"},
		})
	}
}
