//go:build servers

package silence_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

const topic, group = "orders", "stock"

// kafkaGroup is a cluster for one consumer group. It implements kgo.HookNewClient.
type kafkaGroup struct {
	*testing.T
	cluster *kfake.Cluster
	nodes   network
	clients atomic.Int64 // that were created with the options
}

func newKafkaGroup(t *testing.T) *kafkaGroup {
	t.Parallel()
	g := &kafkaGroup{T: t}
	g.cluster, g.nodes = startKafka(t, kfake.SeedTopics(3, topic))
	return g
}

func (g *kafkaGroup) OnNewClient(*kgo.Client) { g.clients.Add(1) }

// options let a rebalance outlast the test, so that the client's own timeout cannot help.
func (g *kafkaGroup) options() []kgo.Opt {
	return []kgo.Opt{
		kgo.SeedBrokers(g.nodes.addresses()...), kgo.WithHooks(g),
		kgo.SessionTimeout(10 * time.Second), kgo.RebalanceTimeout(2 * eventually.Patience),
	}
}

// silenceAt silences the network when a broker first gets a request, and then closes the channel.
func (g *kafkaGroup) silenceAt(request kmsg.Key) <-chan struct{} {
	silenced := make(chan struct{})
	g.cluster.ControlKey(int16(request), func(kmsg.Request) (kmsg.Response, error, bool) {
		g.cluster.DropControl()
		g.nodes.silence()
		close(silenced)
		return nil, nil, false
	})
	return silenced
}

type ignoring struct{}

func (ignoring) Handle(context.Context, *outbox.Message) (inbox.Outcome, error) {
	return inbox.OutcomeIgnored, nil
}

func (g *kafkaGroup) transport() *outboxkafka.Transport {
	return outboxkafka.NewTransport(g.options(), outboxkafka.TransportConfig{})
}

func (g *kafkaGroup) subscribe() (transporttest.Subscriber, *servicetest.Task) {
	consumer := transporttest.Group{Name: group, Topics: []string{topic}}
	s, err := consumer.Subscribe(g.transport(), ignoring{}, subscribe.Config{
		Logger: slog.New(slog.NewTextHandler(g.Output(), nil)),
	})
	must(g, err)
	return s, servicetest.Launch(g, s.Run)
}

func TestKafkaMemberLeavesASilentRequestToJoin(t *testing.T) {
	t.Parallel()
	for _, request := range []kmsg.Key{kmsg.JoinGroup, kmsg.SyncGroup} {
		t.Run(request.Name(), func(t *testing.T) {
			g := newKafkaGroup(t)
			silenced := g.silenceAt(request)
			s, _ := g.subscribe()
			eventually.Receive(t, "the request", silenced)

			p, err := transporttest.OpenClosingPublisher(g.transport())
			must(t, err)
			defer p.Close()
			must(t, p.Publish(t.Context(), &outbox.Message{
				ID: newItem(0).id, Type: "order.placed", Version: 1, Source: "shop", Topic: topic,
				Payload: []byte("{}"), CreatedAt: time.Now(),
			}))
			eventually.True(t, "the event is handled", func() bool { return s.Stats().Ignored > 0 })
		})
	}
}

func TestKafkaMemberStopsDuringASilentRequestToJoin(t *testing.T) {
	g := newKafkaGroup(t)
	silenced := g.silenceAt(kmsg.JoinGroup)
	_, running := g.subscribe()
	eventually.Receive(t, "the request", silenced)
	running.Stop()
}

func TestSweeperLeavesASilentRequestToJoin(t *testing.T) {
	g := newKafkaGroup(t)
	g.silenceAt(kmsg.SyncGroup)
	s, err := outboxkafka.NewSweeper(g.options(), outboxkafka.SweeperConfig{Group: group})
	must(t, err)
	defer s.Close()

	// A relay calls WatchBroker again after an error.
	err = servicetest.Launch(t, func(ctx context.Context) error {
		return s.WatchBroker(ctx, eventstore.WatchParams{
			Topics: func() []string { return []string{topic} }, Report: func(error) {},
			Settle: func([]eventstore.Sighting) error { return errors.New("the topic is empty") },
		})
	}).Wait()
	if err == nil || !strings.Contains(err.Error(), "not answered") {
		t.Errorf("got %v, want an unanswered request to join", err)
	}
}

func TestSlowRebalanceKeepsItsTime(t *testing.T) {
	g := newKafkaGroup(t)
	// The first member delays the rebalance until the second has asked about the group four times.
	var looks atomic.Int64
	delaying, endDelay := context.WithCancel(t.Context())
	defer endDelay()
	g.cluster.ControlKey(int16(kmsg.DescribeGroups),
		func(kmsg.Request) (kmsg.Response, error, bool) {
			if looks.Add(1) == 4 {
				endDelay()
			}
			return nil, nil, false
		})
	delay := func(context.Context, *kgo.Client, map[string][]int32) { <-delaying.Done() }
	slow, err := kgo.NewClient(kgo.SeedBrokers(g.nodes.addresses()...), kgo.ConsumerGroup(group),
		kgo.ConsumeTopics(topic), kgo.OnPartitionsRevoked(delay))
	must(t, err)
	t.Cleanup(slow.Close)
	eventually.True(t, "the first member has joined", func() bool {
		info := g.cluster.GroupInfo(group)
		return info != nil && info.State == "Stable"
	})

	s, _ := g.subscribe()
	eventually.Receive(t, "the second member to join", s.Joined())
	if looks.Load() < 4 || g.clients.Load() != 1 {
		t.Errorf("got %d looks and %d clients, want at least 4 and 1",
			looks.Load(), g.clients.Load())
	}
}
