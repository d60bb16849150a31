package outboxrabbitmq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// prefetch is the maximum number of unacknowledged messages. Key order requires the same value on
// every replica of every release: RabbitMQ redelivers messages in the order of their return, so a
// smaller window would take the first of its predecessor's messages and return them after the rest.
const prefetch = 2000

const defaultMaxHold = 20 * time.Minute

// subscriberConfig configures a subscriber.
type subscriberConfig struct {
	Queue      queueConfig
	MaxHold    time.Duration // as in TransportConfig
	Subscriber subscribe.Config
}

// subscriber passes a queue's messages to an inbox, as described at [subscribe.Subscriber]. One
// replica is active and the others stand by. Failed messages are retried from memory. A replica
// that does not know an event's version hands the queue to the next one.
//
// It has its own connection, so it continues during a resource alarm.
type subscriber struct {
	server  Server
	config  subscriberConfig
	core    *subscribe.Subscriber
	current atomic.Pointer[session]
	failure atomic.Pointer[error] // the result of the last attempt to subscribe
	running atomic.Bool
	joined  broker.Signal
}

// newSubscriber returns a subscriber that does nothing before Run. Create its queue with
// [Transport.Ensure].
func newSubscriber(
	server Server, handler inbox.Handler, config subscriberConfig,
) (*subscriber, error) {
	if err := errors.Join(server.validate(), validateQueue(config.Queue)); err != nil {
		return nil, err
	}
	if config.MaxHold < 0 {
		return nil, errors.New("outboxrabbitmq: MaxHold must not be negative")
	}
	config.MaxHold = cmp.Or(config.MaxHold, defaultMaxHold)
	if problems := timeoutProblems(config.Queue.Arguments, "x-", config.MaxHold); problems != nil {
		return nil, fmt.Errorf("outboxrabbitmq: queue %s: %s", config.Queue.Name, problems[0])
	}
	config.Subscriber.Logger = cmp.Or(config.Subscriber.Logger, slog.Default()).
		With("queue", config.Queue.Name)
	core, err := subscribe.New(nil, handler, config.Subscriber)
	if err != nil {
		return nil, fmt.Errorf("outboxrabbitmq: queue %s: %w", config.Queue.Name, err)
	}
	return &subscriber{server: server, config: config, core: core}, nil
}

// Joined returns a channel that is closed once Run has subscribed, even as a standby.
func (s *subscriber) Joined() <-chan struct{} { return s.joined.Done() }

// Stats returns the delivery counts of all runs so far.
func (s *subscriber) Stats() subscribe.Stats { return s.core.Stats() }

// HeldBytes returns the approximate size of the messages in memory.
func (s *subscriber) HeldBytes() int64 { return s.core.HeldBytes() }

// Lag returns the number of undelivered messages, plus those that this replica has not
// acknowledged. While Run is running, it returns an error unless Run is connected.
func (s *subscriber) Lag(ctx context.Context) (int64, error) {
	if !s.running.Load() {
		return s.queueLength(ctx)
	}
	current := s.current.Load()
	if err := s.failure.Load(); err != nil && *err != nil {
		return 0, fmt.Errorf("outboxrabbitmq: not connected: %w", *err)
	}
	if current == nil {
		return 0, errors.New("outboxrabbitmq: not connected")
	}
	queue, err := current.inspect(ctx)
	return int64(queue.Messages) + current.unacknowledged.Load(), err
}

// queueLength counts the undelivered messages on a connection of its own.
func (s *subscriber) queueLength(ctx context.Context) (int64, error) {
	conn, err := s.server.dial(ctx)
	if err != nil {
		return 0, fmt.Errorf("outboxrabbitmq: %w", err)
	}
	defer conn.close()

	queue, err := (&session{conn: conn, queue: s.config.Queue.Name}).inspect(ctx)
	return int64(queue.Messages), err
}

// Run handles messages until ctx is cancelled, reconnecting as necessary. It then waits for running
// handlers and returns nil. It returns an error if the queue has other arguments or is missing
// (subscribe.ErrConsumerGone), or if the inbox's tables cannot be used (outbox.ErrUnusable).
func (s *subscriber) Run(ctx context.Context) error {
	s.running.Store(true)
	defer s.running.Store(false)

	for failures := 0; ctx.Err() == nil; {
		current, err := s.connect(ctx)
		switch {
		case isMissing(err):
			return fmt.Errorf("outboxrabbitmq: %w: %w", subscribe.ErrConsumerGone, err)
		case hasCode(err, amqp.PreconditionFailed):
			return fmt.Errorf("outboxrabbitmq: %w", err)
		case err == nil:
			failures, err = 0, s.consume(ctx, current)
		}
		if errors.Is(err, subscribe.ErrDeliveryLimit) {
			s.core.AwaitHigherLimit(ctx, current)
			continue
		}
		if errors.Is(err, outbox.ErrUnusable) {
			return err
		}
		if err == nil || ctx.Err() != nil {
			continue
		}
		failures++
		delay := waits.Backoff(failures, 100*time.Millisecond, 5*time.Second)
		s.config.Subscriber.Logger.WarnContext(ctx, "outboxrabbitmq: reconnecting",
			"error", err, "pause", delay)
		waits.Sleep(ctx, delay)
	}
	return nil
}

func (s *subscriber) connect(ctx context.Context) (*session, error) {
	opened, err := openSession(ctx, s.server, s.config)
	s.failure.Store(&err)
	return opened, err
}

func (s *subscriber) consume(ctx context.Context, current *session) error {
	defer current.close()
	s.current.Store(current)
	defer s.current.Store(nil)
	s.joined.Fire()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if len(s.server.URLs) > 1 {
		go current.watch(ctx, s.config.Subscriber.Logger)
	}
	err := s.core.RunHolding(ctx, current, subscribe.Holding{
		MaxMessages: prefetch, MaxAge: s.config.MaxHold,
	})
	if !errors.Is(err, subscribe.ErrConsumerGone) {
		current.flush()
	}
	return err
}
