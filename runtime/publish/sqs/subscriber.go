package outboxsqs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// SubscriberConfig configures a Transport's subscribers. A zero field selects its default.
type SubscriberConfig struct {
	// VisibilityTimeout is the delay before a crashed replica's messages are redelivered, from 1 s
	// to 1 h. Handlers may run for longer. Defaults to 10 s.
	VisibilityTimeout time.Duration
	// WaitTime is the length of a long poll, from 1 s to 20 s. A shutdown waits for the poll, which
	// could otherwise hide messages for VisibilityTimeout. Defaults to 5 s.
	WaitTime time.Duration
	// MaxMessages is the number of unacknowledged messages at which receiving pauses. If failing
	// events and their successors reach it, other keys wait too. Defaults to 2,000.
	MaxMessages int
	// MaxHold is how long a key may fail before its messages return to the queue, up to 10 h. SQS
	// refuses extensions after 12 h. Defaults to 1 h.
	MaxHold time.Duration

	// The transport sets these fields for each consumer.
	queue  queueConfig
	shared subscribe.Config
}

// maxWaitTime is SQS's limit on a long poll.
const maxWaitTime = 20 * time.Second

func (c SubscriberConfig) withDefaults() SubscriberConfig {
	c.VisibilityTimeout = cmp.Or(c.VisibilityTimeout, 10*time.Second)
	c.WaitTime = cmp.Or(c.WaitTime, 5*time.Second)
	c.MaxMessages = cmp.Or(c.MaxMessages, 2000)
	c.MaxHold = cmp.Or(c.MaxHold, time.Hour)
	c.shared.Logger = cmp.Or(c.shared.Logger, slog.Default()).With("queue", c.queue.Name)
	return c
}

func (c SubscriberConfig) validate(handler inbox.Handler) error {
	switch {
	case c.VisibilityTimeout < time.Second || c.VisibilityTimeout > time.Hour:
		return fmt.Errorf("VisibilityTimeout is %v, want 1s to 1h", c.VisibilityTimeout)
	case c.WaitTime < time.Second || c.WaitTime > maxWaitTime:
		return fmt.Errorf("WaitTime is %v, want 1s to 20s", c.WaitTime)
	case c.MaxHold < 0 || c.MaxHold > 10*time.Hour:
		return fmt.Errorf("MaxHold is %v, want 0 to 10h", c.MaxHold)
	case c.MaxMessages < 0:
		return errors.New("MaxMessages must not be negative")
	}
	return checkKind(c.queue, handler)
}

// subscriber passes a queue's messages to an inbox, as described at [subscribe.Subscriber].
// Replicas share the work, and SQS gives each key to one of them at a time. Failed messages are
// retried from memory. A replica that does not know an event's version releases its key.
type subscriber struct {
	account Account
	config  SubscriberConfig
	core    *subscribe.Subscriber
}

// newSubscriber returns a subscriber that does nothing before Run. Create its queue with
// [Transport.Ensure].
func newSubscriber(
	account Account, handler inbox.Handler, config SubscriberConfig,
) (*subscriber, error) {
	if err := account.validate(); err != nil {
		return nil, err
	}
	config = config.withDefaults()
	config.queue = withExternal(config.queue, handler)
	core, err := subscribe.New(nil, handler, config.shared)
	if err = errors.Join(config.validate(handler), err); err != nil {
		return nil, fmt.Errorf("outboxsqs: queue %s: %w", config.queue.Name, err)
	}
	return &subscriber{account, config, core}, nil
}

// Run handles messages until ctx is cancelled, and survives outages. It then waits for running
// handlers, releases the other messages and returns nil. It returns an error if the queue is
// missing or starts with a redrive policy below 100 receives (subscribe.ErrConsumerGone), or if the
// inbox's tables cannot be used (outbox.ErrUnusable).
func (s *subscriber) Run(ctx context.Context) error {
	source := &source{subscriber: s, answers: make(chan answer, maxQueuedAnswers)}
	var sending sync.WaitGroup
	defer sending.Wait()
	defer close(source.answers)
	sending.Go(func() { source.sendAnswers(ctx) })
	for {
		err := s.core.RunHolding(ctx, source, subscribe.Holding{
			MaxMessages: s.config.MaxMessages, MaxAge: s.config.MaxHold, ByKey: true,
		})
		if !errors.Is(err, subscribe.ErrDeliveryLimit) {
			return err
		}
		s.core.AwaitHigherLimit(ctx, source)
	}
}

// Joined returns a channel that is closed once Run has polled the queue successfully.
func (s *subscriber) Joined() <-chan struct{} { return s.core.Joined() }

// Stats returns the delivery counts of all runs so far.
func (s *subscriber) Stats() subscribe.Stats { return s.core.Stats() }

// HeldBytes returns the approximate size of the messages in memory.
func (s *subscriber) HeldBytes() int64 { return s.core.HeldBytes() }

// Lag returns SQS's estimate of the messages that no replica has acknowledged.
func (s *subscriber) Lag(ctx context.Context) (int64, error) {
	q, err := s.account.findQueue(ctx, s.config.queue.Name)
	const count = "ApproximateNumberOfMessages"
	return int64(q.number(count) + q.number(count+"NotVisible") + q.number(count+"Delayed")),
		setupError("queue "+s.config.queue.Name, err)
}
