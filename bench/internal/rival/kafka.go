package rival

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ToKafka is the relay with outboxkafka and its defaults. Setting up the topic is not timed.
type ToKafka struct {
	Relay
	On Kafka
}

// Name implements Contestant.
func (ToKafka) Name() string { return "outboxgen, to Kafka" }

// Drain implements Contestant. The topic must hold n events afterwards.
func (k ToKafka) Drain(ctx context.Context, db *lab.Database, n int) (time.Duration, error) {
	return k.On.fill(ctx, n, func(brokers kgo.Opt) (time.Duration, error) {
		return k.drainTo(ctx, db, n, brokers)
	})
}

func (k ToKafka) drainTo(
	ctx context.Context, db *lab.Database, n int, brokers kgo.Opt,
) (time.Duration, error) {
	publisher, err := outboxkafka.NewPublisher([]kgo.Opt{brokers}, outboxkafka.PublisherConfig{})
	if err != nil {
		return 0, err
	}
	defer publisher.Close()
	return k.drain(ctx, db, n, publisher)
}

// ProduceAsync publishes orders to an empty topic by the client's asynchronous produce, with
// nothing but the client. It returns the time until the last one was acknowledged.
func (k Kafka) ProduceAsync(
	ctx context.Context, orders []Order, linger time.Duration,
) (time.Duration, error) {
	return k.fill(ctx, len(orders), func(brokers kgo.Opt) (time.Duration, error) {
		return produceAsync(ctx, brokers, orders, linger)
	})
}

func produceAsync(
	ctx context.Context, brokers kgo.Opt, orders []Order, linger time.Duration,
) (time.Duration, error) {
	client, err := kgo.NewClient(brokers, kgo.ProducerLinger(linger))
	if err != nil {
		return 0, err
	}
	defer client.Close()
	payloads := make([][]byte, len(orders))
	for i, o := range orders {
		payloads[i] = JSON(o)
	}
	var failed error
	began := time.Now()
	for i, o := range orders {
		client.Produce(ctx, record(began, o, payloads[i]), func(_ *kgo.Record, err error) {
			failed = errors.Join(failed, err) // the client calls one after the other
		})
	}
	err = client.Flush(ctx)
	return time.Since(began), errors.Join(err, failed)
}

// record returns the record that outboxkafka makes of an order's event, written by hand.
func record(created time.Time, o Order, payload []byte) *kgo.Record {
	t := o.EventType()
	r := &kgo.Record{Topic: t.Topic, Key: []byte(o.EventKey()), Value: payload}
	for _, h := range [][2]string{
		{"ce_specversion", "1.0"}, {"ce_id", uuid.Must(uuid.NewV7()).String()},
		{"ce_type", t.String()}, {"ce_source", events.Service},
		{"content-type", outbox.ContentType}, {"ce_partitionkey", o.EventKey()},
		{"ce_time", created.UTC().Format(time.RFC3339Nano)},
	} {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: h[0], Value: []byte(h[1])})
	}
	return r
}

// ThroughKafka is a service whose events travel over Kafka to a consumer in the same process. An
// event counts as published once the consumer's transaction has committed.
type ThroughKafka struct {
	Relay
	On Kafka
}

// Name implements Follower.
func (ThroughKafka) Name() string { return "outboxgen, through Kafka to a handler" }

// Prepare implements Follower.
func (k ThroughKafka) Prepare(ctx context.Context, db *lab.Database) error {
	if err := k.Relay.Prepare(ctx, db); err != nil {
		return err
	}
	_, err := db.Exec(ctx, `CREATE TABLE reserved (order_id uuid PRIMARY KEY)`)
	return err
}

// Follow implements Follower. The relay begins once the consumer has its partitions.
func (k ThroughKafka) Follow(
	ctx context.Context, db *lab.Database, ready func(), handled func(uuid.UUID),
) error {
	return k.On.withTopic(ctx, func(brokers kgo.Opt, admin *kadm.Client) error {
		return k.follow(ctx, db, brokers, admin, ready, handled)
	})
}

func (k ThroughKafka) follow(
	ctx context.Context, db *lab.Database, brokers kgo.Opt, admin *kadm.Client,
	ready func(), handled func(uuid.UUID),
) (err error) {
	store := &watchedStore{Store: events.NewStore(db.Pool), bell: service.Doorbell()}
	store.watch(ready)
	publisher, err := outboxkafka.NewPublisher([]kgo.Opt{brokers}, outboxkafka.PublisherConfig{})
	if err != nil {
		return err
	}
	defer publisher.Close()
	relay, err := outbox.NewRelay(store, publisher, Silent(k.Config))
	if err != nil {
		return err
	}
	const group = "stock"
	stock := committed{events.NewStock(store.Store, reserving{}), handled}
	subscriber, err := outboxkafka.NewSubscriber([]kgo.Opt{
		brokers, kgo.ConsumerGroup(group), kgo.ConsumeTopics(Order{}.EventType().Topic),
	}, stock, outboxkafka.SubscriberConfig{})
	if err != nil {
		return err
	}
	var consuming sync.WaitGroup
	defer consuming.Wait()
	consuming.Go(func() { err = errors.Join(err, subscriber.Run(ctx)) })
	if err := awaitGroup(ctx, admin, group); err != nil {
		return err
	}
	return relay.Run(ctx)
}

// reserving is the consumer.
type reserving struct{}

func (reserving) HandleOrderPlacedV1(
	ctx context.Context, tx events.StockTx, o events.OrderPlacedV1,
) error {
	_, err := tx.Exec(ctx, `INSERT INTO reserved (order_id) VALUES ($1)`, o.OrderID)
	return err
}

// committed reports the order of each event that its handler has applied.
type committed struct {
	inbox.Handler
	handled func(uuid.UUID)
}

// Handle implements inbox.Handler.
func (c committed) Handle(ctx context.Context, m *outbox.Message) (inbox.Outcome, error) {
	outcome, err := c.Handler.Handle(ctx, m)
	if outcome != inbox.OutcomeApplied {
		return outcome, err
	}
	id, err := uuid.Parse(m.Key)
	if err != nil {
		return outcome, fmt.Errorf("bench: the key is not an order's id: %w", err)
	}
	c.handled(id)
	return outcome, nil
}
