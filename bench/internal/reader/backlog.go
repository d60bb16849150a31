// Package reader drains a topic with a subscriber, whose memory a benchmark measures. It imports
// no peer or server, because their code and tables would count as the subscriber's memory.
package reader

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"cloud.google.com/go/pubsub/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/api/option"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
	outboxpubsub "github.com/outboxgen/outboxgen/runtime/publish/pubsub"
	outboxrabbitmq "github.com/outboxgen/outboxgen/runtime/publish/rabbitmq"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// Backlog is a subscriber with default settings that drains a topic. Its handler takes 20 ms, and
// has no database in which failing messages could wait.
type Backlog struct {
	NATS, RabbitMQ, Redis string // set one of these, Kafka or PubSub
	Kafka                 []string
	PubSub                PubSub
	Topic                 string
	Messages              int
	Outage                time.Duration // for which the handler fails at first
}

// PubSub is a project on a double of Pub/Sub, which listens on loopback.
type PubSub struct{ Address, Project string }

// Client returns a client with a connection of its own, so that it never looks for credentials.
func (p PubSub) Client() (*pubsub.Client, error) {
	conn, err := grpc.NewClient(p.Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, err
	}
	return pubsub.NewClient(context.Background(), p.Project, option.WithGRPCConn(conn))
}

// Transport connects to the broker.
func (b Backlog) Transport() (_ transport.Transport, disconnect func(), _ error) {
	switch {
	case b.NATS != "":
		conn, err := nats.Connect(b.NATS)
		if err != nil {
			return nil, nil, err
		}
		js, err := jetstream.New(conn)
		return outboxnats.NewTransport(js, outboxnats.TransportConfig{}), conn.Close, err
	case b.PubSub.Address != "":
		client, err := b.PubSub.Client()
		if err != nil {
			return nil, nil, err
		}
		over := outboxpubsub.NewTransport(client, outboxpubsub.TransportConfig{})
		return over, func() { _ = client.Close() }, nil
	case b.Redis != "":
		return outboxredis.NewTransport(b.Redis, outboxredis.TransportConfig{}), func() {}, nil
	case b.RabbitMQ != "":
		return outboxrabbitmq.NewTransport(outboxrabbitmq.Server{URLs: []string{b.RabbitMQ}},
			outboxrabbitmq.TransportConfig{}), func() {}, nil
	}
	return outboxkafka.NewTransport([]kgo.Opt{kgo.SeedBrokers(b.Kafka...)},
		outboxkafka.TransportConfig{}), func() {}, nil
}

// Topology returns the topic and its consumer.
func (b Backlog) Topology(handler inbox.Handler) transport.Topology {
	c := transport.Consumer{Name: "reader", Topics: []string{b.Topic}, Handler: handler}
	return transport.Topology{
		Service: b.Topic, Topics: c.Topics, Consumers: []transport.Consumer{c},
	}
}

// Drain handles all the messages.
func (b Backlog) Drain(ctx context.Context) error {
	over, disconnect, err := b.Transport()
	if err != nil {
		return err
	}
	defer disconnect()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	h := &slowReader{outage: b.Outage, done: stop}
	h.left.Store(int64(b.Messages))
	t := b.Topology(h)
	s, err := over.Subscriber(ctx, t, t.Consumers[0],
		subscribe.Config{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	return errors.Join(s.Run(ctx), over.Close())
}

// slowReader is the handler of a Backlog.
type slowReader struct {
	outage time.Duration
	first  atomic.Pointer[time.Time]
	left   atomic.Int64
	done   func()
}

func (h *slowReader) Handle(context.Context, *outbox.Message) (inbox.Outcome, error) {
	h.first.CompareAndSwap(nil, new(time.Now()))
	if time.Sleep(20 * time.Millisecond); time.Since(*h.first.Load()) < h.outage {
		return inbox.OutcomeFailed, errors.New("unavailable")
	}
	if h.left.Add(-1) == 0 {
		h.done()
	}
	return inbox.OutcomeApplied, nil
}
