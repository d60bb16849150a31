package outboxrabbitmq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/broker/codecs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// PublisherConfig configures a Publisher. The zero value of a field selects its default.
type PublisherConfig struct {
	// MaxMessageBytes is the server's max_message_size, which a client cannot query. Only
	// MaxPayload uses it. Defaults to 16 MiB, as in RabbitMQ 4.
	MaxMessageBytes int
	// Codec encodes the events of topics with framing: none. Without it, they stay pending. In a
	// Transport it defaults to the service's.
	Codec transport.Codec
	// AcceptLoss lets the relay publish to a topic whose events the broker would lose; see
	// CheckDurability. TransportConfig.AcceptLoss implies it.
	AcceptLoss bool
}

// publisher publishes each event to the exchange named by its topic, with the event's name as the
// routing key. A publish succeeds once every bound queue has confirmed the message. RabbitMQ does
// not deduplicate; the inbox does.
//
// A lost connection, a resource alarm, a missing exchange or permission, a full queue and an
// exchange without queues are all reported as outbox.ErrUnreachable.
type publisher struct {
	server Server
	config PublisherConfig
	passed sync.Map // the topics that checkExchange has found no fault with

	mu       sync.Mutex
	link     *link
	isClosed bool
}

var (
	_ outbox.BatchPublisher = (*publisher)(nil)
	_ outbox.SizeLimiter    = (*publisher)(nil)
)

// newPublisher returns a publisher that connects on first use and after a lost connection.
func newPublisher(server Server, config PublisherConfig) (*publisher, error) {
	if err := server.validate(); err != nil {
		return nil, err
	}
	if config.MaxMessageBytes < 0 {
		return nil, errors.New("outboxrabbitmq: MaxMessageBytes must not be negative")
	}
	config.MaxMessageBytes = cmp.Or(config.MaxMessageBytes, 16<<20)
	return &publisher{server: server, config: config}, nil
}

// Close disconnects. Later publishes fail with outbox.ErrPublisherClosed.
func (p *publisher) Close() {
	p.mu.Lock()
	l := p.link
	p.link, p.isClosed = nil, true
	p.mu.Unlock()
	if l != nil {
		l.close()
	}
}

// MaxPayload implements outbox.SizeLimiter.
func (p *publisher) MaxPayload(context.Context, string) (int, error) {
	return max(1, p.config.MaxMessageBytes-outbox.MaxEnvelopeBytes), nil
}

// Publish implements outbox.Publisher.
func (p *publisher) Publish(ctx context.Context, m *outbox.Message) error {
	return p.PublishBatch(ctx, []*outbox.Message{m})[0]
}

// PublishBatch implements outbox.BatchPublisher.
func (p *publisher) PublishBatch(ctx context.Context, batch []*outbox.Message) []error {
	return codecs.Encoder{Codec: p.config.Codec}.PublishBatch(ctx, batch, p.publishEncoded)
}

func (p *publisher) publishEncoded(ctx context.Context, batch []*outbox.Message) []error {
	errs := make([]error, len(batch))
	var valid []*outgoing
	for i, m := range batch {
		o, err := encode(m)
		if errs[i] = outbox.Permanent(err); err == nil {
			valid = append(valid, o)
		}
	}
	var results []error
	for part := range slices.Chunk(valid, window) {
		results = append(results, p.sendIsolating(ctx, part)...)
	}
	for i, m := range batch {
		if errs[i] == nil {
			errs[i], results = classify(ctx, results[0]), results[1:]
		}
		if errs[i] != nil {
			errs[i] = fmt.Errorf("outboxrabbitmq: publish to %s: %w", m.Topic, errs[i])
		}
	}
	return errs
}

// sendIsolating sends a batch. RabbitMQ refuses a message by closing the channel, without saying
// which one it was, so the unconfirmed messages are then sent singly.
func (p *publisher) sendIsolating(ctx context.Context, batch []*outgoing) []error {
	errs := p.send(ctx, batch)
	for i, err := range errs {
		if len(batch) > 1 && (hasCode(err, amqp.PreconditionFailed) ||
			hasCode(err, amqp.AccessRefused) && strings.Contains(err.Error(), "access to topic")) {
			errs[i] = p.send(ctx, batch[i:i+1])[0]
		}
	}
	return errs
}

func (p *publisher) send(ctx context.Context, batch []*outgoing) []error {
	l, err := p.connect(ctx)
	if err != nil {
		return failAll(batch, outbox.Unreachable(err))
	}
	began := time.Now()
	errs := l.send(ctx, batch)
	answered := slices.ContainsFunc(errs, func(err error) bool {
		return !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, errNacked)
	})
	if len(p.server.URLs) > 1 && l.stalled.note(began, answered) {
		l.conn.abort() // the node may be cut off from its cluster
	}
	return errs
}

// connect returns the current link. Concurrent callers share one attempt to connect.
func (p *publisher) connect(ctx context.Context) (*link, error) {
	p.mu.Lock()
	if !p.isClosed && (p.link == nil || p.link.isBroken()) {
		p.link = openLink(p.server)
	}
	l := p.link
	p.mu.Unlock()
	if l == nil {
		return nil, outbox.ErrPublisherClosed
	}
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-l.dialled:
		return l, l.err
	}
}

// classify marks err as outbox.Publisher requires.
func classify(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, ctx.Err()):
		return err
	case !hasCode(err, amqp.PreconditionFailed):
		return outbox.Unreachable(err)
	case strings.Contains(err.Error(), "message size"):
		return outbox.Permanent(broker.TooLarge(err))
	default: // the server's text may quote a header's value
		return outbox.Doubtful(
			errors.New("the server refused the message (PRECONDITION_FAILED); see its log"))
	}
}

func failAll(batch []*outgoing, err error) []error {
	return slices.Repeat([]error{err}, len(batch))
}
