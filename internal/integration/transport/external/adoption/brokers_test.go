//go:build servers

package adoption_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/kafkaenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// record is a message as other systems see it. Only Kafka has a key.
type record struct {
	topic, key, body string
	headers          map[string]string
}

// tombstone is the body of a record with a null value.
const tombstone = "(null)"

type subscriber interface {
	Run(context.Context) error
	Stats() subscribe.Stats
}

type broker struct {
	prefix     string // of CloudEvents headers
	publisher  outbox.Publisher
	config     *subscribe.Config // of new subscribers
	subscriber func(inbox.Handler) (subscriber, error)
	// produce and consume use only the broker's own client.
	produce func(record) error
	consume func(each func(record))
}

var quickly = subscribe.Config{
	MinRetryDelay: 10 * time.Millisecond, MaxRetryDelay: 250 * time.Millisecond,
}

func openKafka(t *testing.T) broker {
	topics := []string{
		"acme.orders", "acme.invoices", "acme.baskets", "acme.payments", "acme.parcels",
		"acme.stock", "acme.scans",
	}
	seeds := kgo.SeedBrokers(kafkaenv.New(t, kfake.SeedTopics(3, topics...)).Addresses()...)
	wait := kgo.FetchMaxWait(200 * time.Millisecond)
	client, err := kgo.NewClient(seeds, wait, kgo.ProducerLinger(0), kgo.ConsumeTopics(topics...))
	check(t, err)
	t.Cleanup(client.Close)
	over := outboxkafka.NewTransport([]kgo.Opt{seeds, wait}, outboxkafka.TransportConfig{})
	publisher, err := transporttest.OpenClosingPublisher(over)
	check(t, err)
	t.Cleanup(publisher.Close)
	config := quickly
	b := broker{prefix: "ce_", publisher: publisher, config: &config}
	b.subscriber = func(h inbox.Handler) (subscriber, error) {
		return transporttest.Group{Name: "shop", Topics: topics}.Subscribe(over, h, config)
	}
	b.produce = func(r record) error {
		out := &kgo.Record{Topic: r.topic, Key: []byte(r.key), Value: []byte(r.body)}
		if r.body == tombstone {
			out.Value = nil
		}
		for name, value := range r.headers {
			out.Headers = append(out.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
		}
		return client.ProduceSync(t.Context(), out).FirstErr()
	}
	b.consume = func(each func(record)) {
		repeat(t, func(ctx context.Context) error {
			for _, r := range client.PollFetches(ctx).Records() {
				headers := map[string]string{}
				for _, h := range r.Headers {
					headers[h.Key] = string(h.Value)
				}
				each(record{r.Topic, string(r.Key), string(r.Value), headers})
			}
			return nil
		})
	}
	return b
}

func openNATS(t *testing.T) broker {
	nc, err := nats.Connect(natsenv.New(t).URL(), nats.Timeout(eventually.Patience))
	check(t, err)
	t.Cleanup(nc.Close)
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(eventually.Patience))
	check(t, err)
	_, err = outboxnats.EnsureStream(t.Context(), js,
		jetstream.StreamConfig{Name: "ACME", Subjects: []string{"acme.>"}})
	check(t, err)
	config := quickly
	b := broker{prefix: "ce-", config: &config}
	b.publisher, err = outboxnats.NewPublisher(js, outboxnats.PublisherConfig{})
	check(t, err)
	b.subscriber = func(h inbox.Handler) (subscriber, error) {
		partitions := 1 // as external events with keys require
		if slices.Contains(h.(inbox.Maintained).Config().Topics, "acme.orders") {
			partitions = 2
		}
		return outboxnats.NewOrderedSubscriber(t.Context(), js, h, outboxnats.OrderedConfig{
			Stream: "ACME", Consumer: jetstream.ConsumerConfig{Durable: "shop"},
			Partitions: partitions, Subscriber: config,
		})
	}
	b.produce = func(r record) error {
		out := &nats.Msg{Subject: r.topic, Data: []byte(r.body), Header: nats.Header{}}
		for name, value := range r.headers {
			out.Header.Set(name, value)
		}
		_, err := js.PublishMsg(t.Context(), out)
		return err
	}
	b.consume = func(each func(record)) {
		consumer, err := js.OrderedConsumer(t.Context(), "ACME", jetstream.OrderedConsumerConfig{})
		check(t, err)
		consuming, err := consumer.Consume(func(m jetstream.Msg) {
			headers := map[string]string{}
			for name, values := range m.Headers() {
				headers[name] = values[0]
			}
			each(record{m.Subject(), "", string(m.Data()), headers})
		})
		check(t, err)
		t.Cleanup(consuming.Stop)
	}
	return b
}
