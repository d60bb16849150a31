//go:build servers

package servertest

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// growing is a broker in simulated time, whose topic starts with two partitions.
type growing struct {
	world
	cluster *kfake.Cluster
	dialer  kgo.Opt
	read    sync.Map // the ids of events
}

func newGrowing(t *testing.T) *growing {
	network := new(kfake.VirtualNetwork)
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.Ports(9092),
		kfake.ListenFn(network.Listen), kfake.SeedTopics(2, topic))
	check(t, err)
	t.Cleanup(cluster.Close)
	return &growing{
		addresses: cluster.ListenAddrs(), cluster: cluster,
		dialer: kgo.Dialer(network.DialContext),
	}
}

func (g *growing) subscribe(t *testing.T, options ...kgo.Opt) {
	handler := handlerFunc(func(_ context.Context, m *outbox.Message) error {
		g.read.Store(m.ID, true)
		return nil
	})
	g.start(t, subscribe.Config{}, handler,
		append(options, g.dialer, kgo.HeartbeatInterval(3*time.Second))...)
}

// grow adds partitions, and publishes to all of them before any consumer can have noticed.
func (g *growing) grow(t *testing.T) (ids []outbox.ID) {
	_, err := kadm.NewClient(g.connect(t, g.dialer)).UpdatePartitions(t.Context(), 6, topic)
	check(t, err)
	p := g.publisher(t, g.dialer)
	for n := range 40 {
		m := event(fmt.Sprint("key", n), "{}")
		m.CreatedAt = m.CreatedAt.Add(-time.Hour) // a start by timestamp would skip it
		check(t, p.Publish(t.Context(), m))
		ids = append(ids, m.ID)
	}
	for _, p := range g.cluster.PartitionInfos(topic) {
		if p.HighWatermark == 0 {
			t.Fatal("a partition received no event")
		}
	}
	return ids
}

func (g *growing) unread(ids []outbox.ID) (n int) {
	for _, id := range ids {
		if _, ok := g.read.Load(id); !ok {
			n++
		}
	}
	return n
}

func TestAddedPartitionsAreReadFromTheirStart(t *testing.T) {
	t.Parallel()
	atEnd := kgo.ConsumeStartOffset(kgo.NewOffset().AtEnd())
	for name, c := range map[string]struct {
		option            kgo.Opt
		notBefore, within time.Duration
	}{
		"by default":           {kgo.ClientID("default"), 0, 20 * time.Second},
		"from a later start":   {atEnd, 0, 20 * time.Second},
		"with a maximum age":   {kgo.MetadataMaxAge(2 * time.Minute), time.Minute, time.Minute},
		"with a large minimum": {kgo.MetadataMinAge(15 * time.Second), 0, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGrowing(t)
				g.subscribe(t, c.option)
				g.subscribe(t, c.option)
				time.Sleep(31 * time.Second)
				ids := g.grow(t)
				time.Sleep(c.notBefore)
				if c.notBefore > 0 && g.unread(ids) == 0 {
					t.Errorf("the new partitions were read within %v", c.notBefore)
				}
				time.Sleep(c.within)
				if n := g.unread(ids); n > 0 {
					t.Errorf("%d of %d events were not read", n, len(ids))
				}
			})
		})
	}
}

func TestSweeperReadsAddedPartitions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGrowing(t)
		sweeper, err := outboxkafka.NewSweeper([]kgo.Opt{g.brokers(), g.dialer},
			outboxkafka.SweeperConfig{Group: group})
		check(t, err)
		t.Cleanup(sweeper.Close)
		servicetest.Launch(t, func(ctx context.Context) error {
			return sweeper.WatchBroker(ctx, eventstore.WatchParams{
				Topics: func() []string { return []string{topic} },
				Settle: func([]eventstore.Sighting) error { return nil },
				Report: func(error) {},
			})
		})
		time.Sleep(31 * time.Second)
		unswept := int64(len(g.grow(t)))
		time.Sleep(30 * time.Second)
		for _, commit := range g.cluster.GroupInfo(group).Commits[topic] {
			unswept -= commit.Offset
		}
		if unswept != 0 {
			t.Errorf("%d events were not swept", unswept)
		}
	})
}

func TestIdleSubscriberRarelyAsksForPartitions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGrowing(t)
		g.subscribe(t)
		time.Sleep(31 * time.Second)
		var requests atomic.Int64
		g.cluster.ControlKey(int16(kmsg.Metadata), func(kmsg.Request) (kmsg.Response, error, bool) {
			requests.Add(1)
			return nil, nil, false
		})
		time.Sleep(time.Minute)
		if n := requests.Load(); n != 6 {
			t.Errorf("got %d metadata requests in a minute, want 6", n)
		}
	})
}
