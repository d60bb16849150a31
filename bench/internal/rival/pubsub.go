package rival

import (
	"context"
	"errors"
	"time"

	"cloud.google.com/go/pubsub/v2"
	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/reader"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/pubsubenv"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxpubsub "github.com/outboxgen/outboxgen/runtime/publish/pubsub"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// onSubscription calls publish with the client and our publisher of a new server, whose topic of
// orders has an ordered subscription. It returns an error unless that then holds n messages.
func onSubscription(
	ctx context.Context, n int,
	publish func(*pubsub.Client, outbox.Publisher) (time.Duration, error),
) (_ time.Duration, err error) {
	server, err := pubsubenv.Start(pubsubenv.Config{})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, server.Close()) }()
	client, err := reader.PubSub{Address: server.Address(), Project: pubsubenv.Project}.Client()
	if err != nil {
		return 0, err
	}
	defer client.Close()

	const subscription = "projects/" + pubsubenv.Project + "/subscriptions/reader"
	topics := []string{Order{}.EventType().Topic}
	topology := transport.Topology{
		Service: events.Service, Topics: topics,
		Consumers: []transport.Consumer{{Name: "reader", Topics: topics}},
	}
	over := outboxpubsub.NewTransport(client, outboxpubsub.TransportConfig{
		Subscriptions: map[string]string{"reader/" + topics[0]: subscription},
	})
	publisher, err := over.Publisher(ctx, topology)
	if err := errors.Join(err, over.Ensure(ctx, topology)); err != nil {
		return 0, err
	}
	took, err := publish(client, publisher)
	return took, errors.Join(err, exactly(n, int64(server.Backlog(subscription))))
}

// PublishToPubSub times the client library's Publisher alone, with the messages and ordering keys
// that the relay would send.
func PublishToPubSub(ctx context.Context, orders []Order) (time.Duration, error) {
	payloads := make([][]byte, len(orders))
	for i, o := range orders {
		payloads[i] = JSON(o)
	}
	publish := func(client *pubsub.Client, _ outbox.Publisher) (_ time.Duration, err error) {
		publisher := client.Publisher(Order{}.EventType().Topic)
		publisher.EnableMessageOrdering = true
		defer publisher.Stop()
		results, began := make([]*pubsub.PublishResult, len(orders)), time.Now()
		for i := 0; err == nil && i < len(orders)+asyncWindow; i++ {
			if i >= asyncWindow {
				_, err = results[i-asyncWindow].Get(ctx)
			}
			if i < len(orders) {
				results[i] = publisher.Publish(ctx, pubsubMessage(began, orders[i], payloads[i]))
			}
		}
		return time.Since(began), err
	}
	return onSubscription(ctx, len(orders), publish)
}

func pubsubMessage(created time.Time, o Order, payload []byte) *pubsub.Message {
	return &pubsub.Message{Data: payload, OrderingKey: o.EventKey(), Attributes: map[string]string{
		"ce-specversion": "1.0", "ce-id": uuid.Must(uuid.NewV7()).String(),
		"ce-type": o.EventType().String(), "ce-source": events.Service,
		"ce-partitionkey": o.EventKey(), "ce-time": created.UTC().Format(time.RFC3339Nano),
		"Content-Type": eventstore.ContentType,
	}}
}

// RelayToPubSub is the relay with the publisher of outboxpubsub and its defaults.
type RelayToPubSub struct{ Relay }

// Name implements Contestant.
func (r RelayToPubSub) Name() string { return r.Relay.Name() + ", to Pub/Sub" }

// Drain implements Contestant.
func (r RelayToPubSub) Drain(ctx context.Context, db *lab.Database, n int) (time.Duration, error) {
	drain := func(_ *pubsub.Client, p outbox.Publisher) (time.Duration, error) {
		return r.drain(ctx, db, n, p)
	}
	return onSubscription(ctx, n, drain)
}
