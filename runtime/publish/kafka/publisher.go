package outboxkafka

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/runtime/broker/codecs"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// PublisherConfig configures a Publisher. A zero field selects its default.
type PublisherConfig struct {
	// DeliveryTimeout is how long the client tries to deliver a message, even after Publish has
	// returned. A request already in flight may take as long again. It must be between 1 s and
	// 30 min, and defaults to 10 s.
	DeliveryTimeout time.Duration
	// Codec encodes the events of topics that have a codec. Without it, they stay pending. In a
	// Transport it defaults to the service's.
	Codec transport.Codec
	// MaxRequestBytes limits a request, and so a message. It must be at least 32 KiB. By default
	// a request has at most 1,040,000 bytes, which Azure Event Hubs accepts, unless the options
	// set the size of a batch.
	MaxRequestBytes int
	// Compression is none, gzip, snappy, lz4 or zstd. Defaults to snappy. If the brokers refuse the
	// codec for a topic, the publisher logs a warning and stops compressing that topic's messages.
	Compression string
	// AcceptLoss lets the relay publish to a topic whose events the broker would lose; see
	// CheckDurability. TransportConfig.AcceptLoss implies it.
	AcceptLoss bool
}

// publisher publishes events to Kafka as CloudEvents 1.0 in binary mode. An event's key selects its
// partition by murmur2, as in Kafka's Java client. All in-sync replicas acknowledge each message,
// and the client's retries do not duplicate it. A publisher is safe for concurrent use.
//
// Adding partitions to a topic moves keys and breaks their order, so create a topic with as many
// partitions as it will need.
type publisher struct {
	client      *producer
	positions   *positions
	spares      *spares
	encoder     codecs.Encoder
	fallback    *uncompressed
	acceptsLoss bool
}

var _ outbox.BatchPublisher = (*publisher)(nil)

// promises are the options on which the promises of a publisher rest, with their only values.
var promises = map[string]any{
	"RequiredAcks": kgo.AllISRAcks(), "DisableIdempotentWrite": false, "TransactionalID": "",
	"ManualFlushing": false, "DefaultProduceTopicAlways": false,
	"StopProducerOnDataLossDetected": false, "RecordPartitioner": partitioner,
	"ConsumerGroup": "", // it would be assigned partitions, and not read them
}

// newPublisher returns a publisher with its own client. It does not connect yet.
func newPublisher(options []kgo.Opt, config PublisherConfig) (*publisher, error) {
	timeout := cmp.Or(config.DeliveryTimeout, 10*time.Second)
	if timeout < time.Second || timeout > 30*time.Minute {
		return nil, fmt.Errorf("outboxkafka: config: DeliveryTimeout is %v; it must be between "+
			"1 s and 30 min", timeout)
	}
	limits, err := config.options(options)
	if err != nil {
		return nil, fmt.Errorf("outboxkafka: config: %w", err)
	}
	positions := new(positions)
	client, err := newProducer(positions,
		slices.Concat(producing, limits, options, deliverWithin(timeout))...)
	if err != nil {
		return nil, fmt.Errorf("outboxkafka: new publisher: %w", err)
	}
	for option, value := range promises {
		if client.OptValue(option) != value {
			client.Close()
			return nil, fmt.Errorf("outboxkafka: new publisher: the option kgo.%s would break "+
				"delivery guarantees; leave it out", option)
		}
	}
	if positions.reader, err = kgo.NewClient(connectionOf(client.Client)...); err != nil {
		client.Close()
		return nil, fmt.Errorf("outboxkafka: new publisher: %w", err)
	}
	return &publisher{
		client: client, positions: positions, spares: new(spares), fallback: new(uncompressed),
		encoder: codecs.Encoder{Codec: config.Codec, Framed: true}, acceptsLoss: config.AcceptLoss,
	}, nil
}

func deliverWithin(timeout time.Duration) []kgo.Opt {
	return []kgo.Opt{
		kgo.RecordDeliveryTimeout(timeout), // checked only between requests
		kgo.ProduceRequestTimeout(timeout / 2), kgo.RequestTimeoutOverhead(timeout / 2),
	}
}

// impatient are options that have a client look for a new leader, or for brokers that are back,
// soon. They come first, so that a user's can change them.
var impatient = []kgo.Opt{
	kgo.MetadataMinAge(100 * time.Millisecond),
	kgo.RetryBackoffFn(func(failures int) time.Duration {
		return waits.Backoff(failures, 100*time.Millisecond, time.Second)
	}),
}

// producing are the options of every client that publishes.
var producing = append(slices.Clip(impatient),
	kgo.RecordPartitioner(partitioner),
	kgo.ProducerLinger(0),
	// Otherwise the client would hold what it has sent until a broker answers.
	kgo.AllowIdempotentProduceCancellation(),
)

// Close closes the publisher's connections. Unacknowledged messages fail.
func (p *publisher) Close() {
	p.positions.reader.Close() // first, because a new connection may be waiting for a read
	p.client.Close()
	p.spares.close()
	p.fallback.close()
}

// Publish returns nil once all in-sync replicas have the message. Its errors wrap
//
//   - outbox.ErrUnreachable if any event would fail in the same way: no broker is reachable, the
//     partition has no leader or too few replicas, the topic does not exist, the user may not write
//     to it, or the brokers do not support the client's settings;
//   - outbox.ErrPublisherClosed as well, after Close;
//   - outbox.ErrPermanent if the message is too large for the topic or the client, a broker finds
//     it invalid, or it has a header reserved by CloudEvents;
//   - ctx.Err() if ctx ended first; the message may still be stored within DeliveryTimeout, ahead
//     of this publisher's later messages;
//   - none of these if a broker refused the message for another reason.
//
// A broker's refusal is [outbox.Doubtful] unless it concerns the size. Publish also returns the
// errors of PublisherConfig.Codec. It does not retain m.
func (p *publisher) Publish(ctx context.Context, m *outbox.Message) error {
	return p.PublishBatch(ctx, []*outbox.Message{m})[0]
}

// PublishBatch implements outbox.BatchPublisher. It sends all messages, then waits for each result.
// It returns the same errors as Publish.
func (p *publisher) PublishBatch(ctx context.Context, batch []*outbox.Message) []error {
	return p.encoder.PublishBatch(ctx, batch, p.publishEncoded)
}
