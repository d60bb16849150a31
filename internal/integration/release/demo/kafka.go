package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/examples/demo/play"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/kafkaenv"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// kafka is a broker that speaks Kafka's protocol inside the demo's process.
var kafka = play.Broker{Start: startKafka, Connect: connectKafka}

const (
	group = "inventory"
	// deliveryTimeout is short, to show what consumers receive after it.
	deliveryTimeout = time.Second
)

// kafkaServer has one broker, and one partition for each topic.
type kafkaServer struct {
	*kafkaenv.Server
	faults []*kfake.FaultHandle // that cut a process off
}

func startKafka(context.Context) (play.Server, error) {
	server, err := kafkaenv.Start(kafkaenv.Config{Options: []kfake.Opt{
		kfake.NumBrokers(1), kfake.SeedTopics(1, play.OrderTopic, play.StockTopic),
		kfake.GroupMinSessionTimeout(time.Second),
	}})
	return &kafkaServer{Server: server}, err
}

func (s *kafkaServer) Name() string { return "Kafka's protocol, spoken by kfake in this process" }

func (s *kafkaServer) URL(string) string { return s.Addresses()[0] }

func (s *kafkaServer) Count(_ context.Context, topic string) (int, error) {
	p := s.Cluster().PartitionInfo(topic, 0)
	return int(p.HighWatermark - p.LogStartOffset), nil
}

func (s *kafkaServer) Unhandled(ctx context.Context) (int, error) {
	info := s.Cluster().GroupInfo(group)
	if info == nil || info.Commits[play.OrderTopic] == nil {
		return s.Count(ctx, play.OrderTopic)
	}
	newest := s.Cluster().PartitionInfo(play.OrderTopic, 0).HighWatermark
	return int(newest - info.Commits[play.OrderTopic][0].Offset), nil
}

func (s *kafkaServer) Last(ctx context.Context, n int) ([]play.Record, error) {
	newest := s.Cluster().PartitionInfo(play.OrderTopic, 0).HighWatermark
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Addresses()...),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{
			play.OrderTopic: {0: kgo.NewOffset().At(newest - int64(n))},
		}))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	last := make([]play.Record, n)
	for n > 0 {
		fetches := client.PollRecords(ctx, n)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		for _, r := range fetches.Records() {
			n--
			last[n] = play.Record{EventID: eventID(r), Data: string(r.Value), Time: r.Timestamp}
		}
	}
	return last, nil
}

func eventID(r *kgo.Record) string {
	for _, h := range r.Headers {
		if h.Key == "ce_id" {
			return string(h.Value)
		}
	}
	return ""
}

func (s *kafkaServer) Purge(context.Context) error {
	return s.Cluster().DeleteRecords(play.OrderTopic, 0,
		s.Cluster().PartitionInfo(play.OrderTopic, 0).HighWatermark)
}

// LoseAnswer makes the broker store the next order, respond with a timeout, and reject later
// requests.
func (s *kafkaServer) LoseAnswer() <-chan struct{} {
	produce := []kmsg.Key{kmsg.Produce}
	return s.cutOff(
		kfake.Fault{Keys: produce, Topic: play.OrderTopic, Err: kerr.RequestTimedOut},
		kfake.Fault{Keys: produce, Err: kerr.NotLeaderForPartition, Count: -1},
	)
}

func (s *kafkaServer) LoseAcknowledgement() <-chan struct{} {
	return s.cutOff(kfake.Fault{
		Keys: []kmsg.Key{kmsg.OffsetCommit}, Group: group, Err: kerr.NotCoordinator, Count: -1,
	})
}

// cutOff installs faults. The channel is closed when the first one is triggered.
func (s *kafkaServer) cutOff(faults ...kfake.Fault) <-chan struct{} {
	first := s.Cluster().Fault(faults[0])
	s.faults = append(s.faults, first, s.Cluster().Fault(faults[1:]...))
	met := make(chan struct{})
	go func() {
		if first.Wait(context.Background(), 1) == nil {
			close(met)
		}
	}()
	return met
}

func (s *kafkaServer) Mend() {
	for _, f := range s.faults {
		f.Remove()
	}
	s.faults = nil
}

func (s *kafkaServer) Deduplication() (string, time.Duration) {
	return fmt.Sprintf("Kafka's client tries again by itself, which stores nothing twice, for its "+
		"delivery timeout:\n  by default 10 s, here %v.", deliveryTimeout), deliveryTimeout
}

type kafkaClient struct {
	brokers   kgo.Opt
	transport *outboxkafka.Transport
}

func connectKafka(url string) (play.Client, error) {
	brokers := kgo.SeedBrokers(strings.Split(url, ",")...)
	over := outboxkafka.NewTransport([]kgo.Opt{
		brokers, kgo.SessionTimeout(play.AckWait), kgo.HeartbeatInterval(play.AckWait / 10),
		kgo.RebalanceTimeout(play.AckWait),
	}, outboxkafka.TransportConfig{
		Publisher: outboxkafka.PublisherConfig{DeliveryTimeout: deliveryTimeout},
	})
	return &kafkaClient{brokers, over}, nil
}

func (c *kafkaClient) Close() { _ = c.transport.Close() }

func (c *kafkaClient) Publish(ctx context.Context, data string) error {
	client, err := kgo.NewClient(c.brokers)
	if err != nil {
		return err
	}
	defer client.Close()
	return client.ProduceSync(ctx,
		&kgo.Record{Topic: play.OrderTopic, Value: []byte(data)}).FirstErr()
}

func (c *kafkaClient) Publisher() (outbox.Publisher, error) {
	return c.transport.Publisher(context.Background(), transport.Topology{})
}

func (c *kafkaClient) Subscribe(ctx context.Context, inventory inbox.Handler) error {
	consumer := transport.Consumer{
		Name: group, Group: group, Topics: []string{play.OrderTopic}, Handler: inventory,
	}
	topology := transport.Topology{Consumers: []transport.Consumer{consumer}}
	subscriber, err := c.transport.Subscriber(ctx, topology, consumer, subscribe.Config{})
	if err != nil {
		return err
	}
	return subscriber.Run(ctx)
}
