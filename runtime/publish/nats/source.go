package outboxnats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

const (
	// pullGrace is how late the end of a pull may be. After a second the client gives up without
	// reporting an error.
	pullGrace = 900 * time.Millisecond
	// requestTimeout bounds other requests of a running subscriber.
	requestTimeout = 2 * time.Second
	// stallLimit allows for writes to an unresponsive server, which block until the client's pings
	// detect the outage. On a program's own connection, that takes six minutes by default.
	stallLimit = 10 * time.Minute
)

// source pulls messages from a consumer.
type source struct {
	name, stream string
	js           jetstream.JetStream // nil unless the consumer came from EnsureConsumer
	log          *slog.Logger
	floor        uint64 // messages up to this sequence were handled by other consumers
	expiry       expiry
	progress     broker.Progress
	consumer     jetstream.Consumer
	ackWait      time.Duration
	maxWait      time.Duration // of one pull
	maxFetch     int           // messages in one pull
	infoMu       sync.Mutex    // Consumer.Info is not safe for concurrent use
}

func newSource(consumer jetstream.Consumer, maxWait time.Duration, log *slog.Logger) *source {
	c := consumer.CachedInfo().Config
	ackWait := c.AckWait
	for _, wait := range c.BackOff {
		ackWait = min(ackWait, wait)
	}
	ensured, _ := consumer.(connected)
	return &source{
		js: ensured.js, stream: consumer.CachedInfo().Stream, log: log,
		name: consumer.CachedInfo().Name, consumer: consumer, ackWait: ackWait,
		maxWait:  min(maxWait, cmp.Or(c.MaxRequestExpires, maxWait)),
		maxFetch: cmp.Or(c.MaxRequestBatch, math.MaxInt),
	}
}

// AckWait implements subscribe.Source.
func (s *source) AckWait() time.Duration { return s.ackWait }

// info returns the consumer's state, or an error as described at subscribe.Source.
func (s *source) info(ctx context.Context) (*jetstream.ConsumerInfo, error) {
	s.infoMu.Lock()
	defer s.infoMu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	info, err := s.consumer.Info(ctx)
	switch {
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, nats.ErrTimeout):
		return nil, subscribe.ErrNoAnswer
	case isAny(err, closed), isAny(err, missing):
		return nil, fmt.Errorf("outboxnats: consumer info: %w: %w", subscribe.ErrConsumerGone, err)
	case err != nil:
		return nil, fmt.Errorf("outboxnats: consumer info: %w", err)
	}
	return info, nil
}

// pull passes up to n messages to receive. Its errors are those of subscribe.Source.
func (s *source) pull(ctx context.Context, n int, receive func(message)) error {
	defer waits.Watch(ctx, "NATS pull", stallLimit).Done()
	fetch := s.fetch
	if s.js != nil {
		s.reportExpired(ctx)
		fetch = s.request
	}
	began, wanted := time.Now(), min(n, s.maxFetch)
	err := fetch(wanted, func(msg message) { wanted--; receive(msg) })
	switch {
	case err == nil:
		if wanted > 0 {
			s.expiry.noteCaughtUp(began)
		}
		return nil
	case isAny(err, []error{subscribe.ErrNoAnswer, jetstream.ErrConsumerLeadershipChanged}):
		return subscribe.ErrNoAnswer
	case isAny(err, closed), errors.Is(err, nats.ErrNoResponders) && s.isGone(ctx):
		return fmt.Errorf("outboxnats: pull: %w: %w", subscribe.ErrConsumerGone, err)
	default:
		return fmt.Errorf("outboxnats: pull: %w", err)
	}
}

// closed are errors after which no pull succeeds.
var closed = []error{
	nats.ErrConnectionClosed, nats.ErrConnectionDraining, jetstream.ErrConsumerDeleted,
}

// isGone asks the broker whether the consumer is missing: only a pull that is under way is told
// that it was deleted. Others find nobody who responds, as they do while the server starts.
func (s *source) isGone(ctx context.Context) bool {
	_, err := s.info(ctx)
	return isAny(err, missing)
}

var missing = []error{jetstream.ErrConsumerNotFound, jetstream.ErrStreamNotFound}

func deliveryOf(msg message) *subscribe.Delivery {
	d := &subscribe.Delivery{Topic: msg.Subject(), Receipt: receipt{msg}}
	meta, err := msg.Metadata()
	if err != nil { // which no message of a consumer has
		d.Err = fmt.Errorf("%w: %w", cloudevents.ErrForeign, err)
		return d
	}
	d.Sequence, d.Attempt = meta.Sequence.Stream, int(meta.NumDelivered)
	d.Published = meta.Timestamp
	d.Message, d.Err = eventOf(msg, meta)
	return d
}

// receipt answers by publishing to the message's reply subject, and waits for nothing.
type receipt struct{ msg message }

// Ack implements subscribe.Receipt.
func (r receipt) Ack(context.Context) error { return r.msg.Ack() }

// Nack implements subscribe.Receipt.
func (r receipt) Nack(_ context.Context, delay time.Duration) error {
	return r.msg.NakWithDelay(delay)
}

// Release implements subscribe.Receipt.
func (r receipt) Release(context.Context) error { return r.msg.Nak() }

// Reject implements subscribe.Receipt. Servers before 2.10.4 ignore a termination with a reason.
func (r receipt) Reject(context.Context, string) error { return r.msg.Term() }

// Extend implements subscribe.Receipt.
func (r receipt) Extend(context.Context) error { return r.msg.InProgress() }
