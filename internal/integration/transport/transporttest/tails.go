package transporttest

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// Broker is a single server whose files a test can replace.
type Broker struct {
	Open        func() transport.Transport
	Stop, Start func()
	Files       string // a directory
}

// Sync copies the broker's files. The function that it returns imitates a power failure: it stops
// the broker, and starts it with that copy.
func (b Broker) Sync(t *testing.T) (losePower func()) {
	copyFiles := func(to, from string) {
		b.Stop()
		if err := os.RemoveAll(to); err != nil {
			t.Fatal(err)
		} else if err := os.CopyFS(to, os.DirFS(from)); err != nil {
			t.Fatal(err)
		}
		b.Start()
	}
	synced := filepath.Join(t.TempDir(), "synced")
	copyFiles(synced, b.Files)
	return func() { copyFiles(b.Files, synced) }
}

// keys is the number of a producer's keys, which is enough to use several shards and partitions.
const keys = 8

// TestLostTail puts back a broker's older files under live traffic. A service with two replicas and
// a second producer publish throughout, so that publishes are in flight and lost positions are used
// again. The service's own consumer runs throughout as well. A further consumer starts at the end,
// so it sees only what the broker has kept, in the broker's order.
func TestLostTail(t *testing.T, b Broker) {
	first, second := NewProducer(t, "first", b.Open), NewProducer(t, "second", b.Open)
	first.Start("relay", "consume")
	first.Start("relay", "consume")
	second.Start("relay")
	producers := []*Producer{first, second}

	underTraffic(producers, func() {})
	var losePower func()
	underTraffic(producers, func() { losePower = b.Sync(t) })
	underTraffic(producers, losePower)

	late := NewProducer(t, "late", func() transport.Transport { return inGroup{b.Open(), "late"} })
	late.Start("consume")
	late.ExpectEffects(producers...)
	first.ExpectEffects(producers...)
	for _, p := range producers {
		if p.Resent.Load() == 0 || p.HasLogged("level=ERROR msg=\"outbox: ") {
			t.Errorf("%s resent %d events, want some and no error", p.name, p.Resent.Load())
		}
	}
}

// underTraffic makes a change while the producers enqueue. It returns once they have published some
// events after the change. Their number is limited, so that a slow machine gets no more work.
func underTraffic(producers []*Producer, change func()) {
	const rounds = 5
	first, sent := producers[0], producers[0].Count("app_outbox_sent")
	var running sync.WaitGroup
	defer running.Wait()
	for _, p := range producers {
		running.Go(func() {
			tick := time.Tick(100 * time.Millisecond)
			for range rounds {
				if err := p.Enqueue(keys); err != nil {
					p.Error(err)
				}
				<-tick
			}
		})
	}

	// The change begins with the first publishes, so that others are in flight.
	eventually.True(first, "events flow",
		func() bool { return first.Count("app_outbox_sent") > sent })
	change()

	running.Wait()
	for _, p := range producers {
		p.Publish(keys)
	}
}

// inGroup gives a transport's consumers another name at the broker.
type inGroup struct {
	transport.Transport
	group string
}

func (g inGroup) renamed(t transport.Topology) transport.Topology {
	t.Consumers = slices.Clone(t.Consumers)
	for n := range t.Consumers {
		t.Consumers[n].Group = g.group
	}
	return t
}

func (g inGroup) Ensure(ctx context.Context, t transport.Topology) error {
	return g.Transport.Ensure(ctx, g.renamed(t))
}

func (g inGroup) Subscriber(
	ctx context.Context, t transport.Topology, c transport.Consumer, config subscribe.Config,
) (transport.Subscriber, error) {
	c.Group = g.group
	return g.Transport.Subscriber(ctx, g.renamed(t), c, config)
}

// Change is something that operators do to a broker without losing an unhandled event.
type Change struct {
	Name string
	Do   func()
	// Removes says that the change removes messages, so that the consumer must have handled them.
	// Other changes are made under live traffic.
	Removes bool
}

// TestNoLoss makes each change, and then publishes with the running relay and with a new one.
// Nothing may be held, published again or reported.
func TestNoLoss(t *testing.T, open func() transport.Transport, changes ...Change) {
	p := NewProducer(t, "shop", open)
	p.Start("consume")
	stopRelay := p.Start("relay")
	p.Publish(keys)

	for _, change := range changes {
		if p.ExpectEffects(p); change.Removes {
			p.awaitAcknowledgements()
			change.Do()
			stopRelay()
			stopRelay = p.Start("relay") // which reads back the positions of removed messages
		} else {
			underTraffic([]*Producer{p}, change.Do)
		}
		p.Publish(keys)
		stopRelay()
		stopRelay = p.Start("relay")
		p.Publish(keys)
		p.ExpectEffects(p)

		reports := []string{"has lost", "have lost", "may be lost", "created again"}
		if p.Resent.Load() > 0 || slices.ContainsFunc(reports, p.HasLogged) {
			t.Fatalf("after %s: a loss was logged, and %d events resent",
				change.Name, p.Resent.Load())
		}
	}
	eventually.Equal(t, "the broker's problems", p.Problems.Load, 0)
}

// awaitAcknowledgements waits until the broker knows that the consumer has handled all events.
func (p *Producer) awaitAcknowledgements() {
	config := p.Config()
	defer config.Transport.Close()
	topology := config.Topology()
	s, err := config.Transport.Subscriber(p.Context(), topology, topology.Consumers[0],
		subscribe.Config{})
	p.Must(err)
	eventually.True(p, "the lag is 0", func() bool {
		lag, err := s.Lag(p.Context())
		return lag == 0 && err == nil
	})
}
