package outboxnats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

const (
	// pullGrace is how late the end of a pull may be.
	pullGrace = 900 * time.Millisecond
	// requestTimeout bounds other requests of a running subscriber.
	requestTimeout = 2 * time.Second
	// stallLimit allows for writes to an unresponsive server, which block until the client's pings
	// detect the outage. On a program's own connection, that takes six minutes by default.
	stallLimit = 10 * time.Minute
)

// source pulls messages from a consumer.
type source struct {
	name, stream   string
	filters        []string
	js             jetstream.JetStream
	stored         jetstream.Stream // for reading messages by sequence
	positionSource string
	log            *slog.Logger
	floor          uint64 // messages up to this sequence were handled by other consumers
	progress       broker.Progress
	consumer       jetstream.Consumer
	ackWait        time.Duration
	maxWait        time.Duration // of one pull
	maxFetch       int           // messages in one pull
	infoMu         sync.Mutex    // Consumer.Info is not safe for concurrent use

	isGetDenied     atomic.Bool // the user may not read messages by sequence
	unreadableSince time.Time   // since when that has failed; belongs to the current reader
}

func newSource(
	js jetstream.JetStream, stream jetstream.Stream, consumer jetstream.Consumer, log *slog.Logger,
) *source {
	info := consumer.CachedInfo()
	c := info.Config
	ackWait := c.AckWait
	for _, wait := range c.BackOff {
		ackWait = min(ackWait, wait)
	}
	return &source{
		js: js, stream: info.Stream, stored: stream, log: log,
		name: info.Name, filters: filters(c), consumer: consumer, ackWait: ackWait,
		positionSource: positionSource(info.Stream, stream.CachedInfo().Created, info.Name),
		maxWait:        min(orderedPullWait, cmp.Or(c.MaxRequestExpires, orderedPullWait)),
		maxFetch:       cmp.Or(c.MaxRequestBatch, math.MaxInt),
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
	return info, infoError("consumer", err)
}

// streamInfo returns the stream's state, or an error as described at subscribe.Source.
func (s *source) streamInfo(ctx context.Context) (*jetstream.StreamInfo, error) {
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	stream, err := s.js.Stream(limited, s.stream)
	if err != nil {
		return nil, infoError("stream", err)
	}

	// Without a leader, a replica answers that may be behind.
	info := stream.CachedInfo()
	if info.Config.Replicas > 1 && info.Cluster != nil && info.Cluster.Leader == "" {
		waits.Sleep(ctx, s.maxWait)
		return nil, subscribe.ErrNoAnswer
	}
	return info, nil
}

func infoError(kind string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, nats.ErrTimeout):
		return subscribe.ErrNoAnswer
	case isAny(err, closed), isAny(err, missing):
		return fmt.Errorf("outboxnats: %s info: %w: %w", kind, subscribe.ErrConsumerGone, err)
	default:
		return fmt.Errorf("outboxnats: %s info: %w", kind, err)
	}
}

// pull passes up to n messages to receive, and reports whether the server had no more. Its errors
// are those of subscribe.Source.
func (s *source) pull(ctx context.Context, n int, receive func(message)) (isDrained bool, _ error) {
	defer waits.Watch(ctx, "NATS pull", stallLimit).Done()
	wanted := min(n, s.maxFetch)
	err := s.request(wanted, func(msg message) { wanted--; receive(msg) })
	switch {
	case err == nil:
		return wanted > 0, nil
	case isAny(err, []error{subscribe.ErrNoAnswer, jetstream.ErrConsumerLeadershipChanged}):
		return false, subscribe.ErrNoAnswer
	case isAny(err, closed), errors.Is(err, nats.ErrNoResponders) && s.isGone(ctx):
		return false, fmt.Errorf("outboxnats: pull: %w: %w", subscribe.ErrConsumerGone, err)
	default:
		return false, fmt.Errorf("outboxnats: pull: %w", err)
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
func (r receipt) Ack(context.Context) error { return explainBuffer(r.msg.Ack()) }

// Nack implements subscribe.Receipt.
func (r receipt) Nack(_ context.Context, delay time.Duration) error {
	return explainBuffer(r.msg.NakWithDelay(delay))
}

// Release implements subscribe.Receipt.
func (r receipt) Release(context.Context) error { return explainBuffer(r.msg.Nak()) }

// Reject implements subscribe.Receipt. Servers before 2.10.4 ignore a termination with a reason.
func (r receipt) Reject(context.Context, string) error { return explainBuffer(r.msg.Term()) }

// Extend implements subscribe.Receipt.
func (r receipt) Extend(context.Context) error { return explainBuffer(r.msg.InProgress()) }
