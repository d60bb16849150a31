package outboxnats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// Subscriber hands the messages of a JetStream consumer to an inbox. What it promises is said at
// subscribe.Subscriber. For JetStream this means:
//
// Acknowledgements are not confirmed by the server: if one is lost, the message comes again and is
// a duplicate. A message that is no event of an outbox is terminated.
//
// What waits for an event that was handed back counts towards the consumer's MaxAckPending. Once
// all of that waits, nothing else comes: make it larger than what failing keys pile up. Several
// subscribers on one consumer share out messages without regard to keys.
//
// What a subscriber held whose process died comes again after AckWait. Until then, the next one
// handles no event that has a key, since it cannot tell to which keys they belong, unless others
// are at work beside it. A shorter AckWait shortens that. After an orderly end there is nothing to
// wait for but what the former one was handling.
//
// A delivery that is lost with a connection comes again after AckWait as well, but behind its
// successors; only a MaxAckPending of 1 prevents that.
//
// Run ends with an error if the connection was closed, or the consumer or its stream deleted.
type Subscriber = subscribe.Subscriber

// SubscriberConfig says how a Subscriber works. The zero value of every field stands for its
// default.
type SubscriberConfig = subscribe.Config

// SubscriberStats are the numbers of deliveries so far, by how they ended.
type SubscriberStats = subscribe.Stats

// NewSubscriber returns a subscriber for a consumer such as EnsureConsumer returns. It refuses one
// that would lose events: without explicit acknowledgement, with a limit on deliveries
// (MaxDeliver), or without payloads. It logs a warning about one that may stall (MaxAckPending).
//
// The subscriber calls the consumer's Info, which is not safe for concurrent use. If you call it,
// too, get the consumer once more from its stream.
func NewSubscriber(
	consumer jetstream.Consumer, handler inbox.Handler, config SubscriberConfig,
) (*Subscriber, error) {
	name, c := consumer.CachedInfo().Name, consumer.CachedInfo().Config
	if err := problem("consumer", name, consumerProblems(c)); err != nil {
		return nil, err
	}
	log := cmp.Or(config.Logger, slog.Default()).With("consumer", name)
	if c.MaxAckPending > 1 {
		log.Warn("outboxnats: delivery stops once MaxAckPending messages wait behind failing "+
			"events; set it to -1", "max_ack_pending", c.MaxAckPending)
	}
	source := &sharedSource{source: newSource(consumer, pullWait), isSerial: c.MaxAckPending == 1}
	if !source.isSerial {
		log.Warn(errUnordered.Error())
	}
	s, err := subscribe.New(source, handler, config)
	if err != nil {
		return nil, fmt.Errorf("outboxnats: consumer %s: %w", name, err)
	}
	return s, nil
}

var errUnordered = errors.New("outboxnats: key order is not protected across replicas or lost " +
	"connections; replace NewSubscriber with NewOrderedSubscriber")

// sharedSource pulls from a consumer without coordinating with its other subscribers.
type sharedSource struct {
	*source
	isSerial bool // the server delivers one message at a time

	mu       sync.Mutex
	isShared bool
	checked  time.Time
}

// Fetch implements subscribe.Source.
func (s *sharedSource) Fetch(ctx context.Context, n int, deliver func(*subscribe.Delivery)) error {
	return s.pull(ctx, n, func(msg jetstream.Msg) { deliver(deliveryOf(msg)) })
}

// Unanswered implements subscribe.AccountingSource.
func (s *sharedSource) Unanswered(ctx context.Context) (subscribe.Unanswered, error) {
	info, err := s.info(ctx)
	if err != nil {
		return subscribe.Unanswered{}, err
	}
	within := max(info.Config.AckWait, slices.Max(append(info.Config.BackOff, 0)))
	return subscribe.Unanswered{
		Messages: info.NumAckPending, Answered: info.AckFloor.Stream, Last: info.Delivered.Stream,
		Waiting: info.NumWaiting,   // This member's last pull has ended.
		Within:  within + pullWait, // The server does not look all the time.
	}, nil
}

// Shared implements subscribe.SharedSource.
func (s *sharedSource) Shared(ctx context.Context) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	// A busy subscriber has no pull pending, so a positive result is trusted for longer.
	valid := pullWait / 10
	if s.isShared {
		valid = 2 * pullWait
	}
	if time.Since(s.checked) > valid {
		info, err := s.info(ctx)
		s.isShared, s.checked = err == nil && info.NumWaiting > 1, time.Now()
	}
	return s.isShared
}

// CheckOrder implements subscribe.SharedSource.
func (s *sharedSource) CheckOrder(context.Context) error {
	if s.isSerial {
		return nil
	}
	return errUnordered
}

// Flush implements subscribe.SharedSource. A jetstream.Consumer does not expose its connection, but
// any request is written after the buffered answers.
func (s *sharedSource) Flush(ctx context.Context) error {
	_, err := s.info(ctx)
	return err
}
