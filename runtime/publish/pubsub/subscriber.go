package outboxpubsub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// subscriber passes the messages of a consumer's subscriptions to its inbox.
type subscriber struct {
	*project
	subscriptions []subscription
	core          *subscribe.Subscriber
	log           *slog.Logger
	pullBytes     int // the intended size of the answer to a pull
	joined        broker.Signal
	failures      sync.Map // subscription name to the error of the last pull, if that failed
	awaited       sync.Map // subscription name to the time until which its pull is awaited
}

// Subscriber implements transport.Transport.
func (t *Transport) Subscriber(
	_ context.Context, topology transport.Topology, c transport.Consumer, config subscribe.Config,
) (transport.Subscriber, error) {
	p, err := t.project()
	if err != nil {
		return nil, err
	}
	subscriptions := p.subscriptionsOf(topology, c)
	// Each subscription keeps this many bytes in memory, so they divide the consumer's limit.
	if config.MaxHeldBytes >= 0 {
		limit := cmp.Or(config.MaxHeldBytes, broker.DefaultMaxHeldBytes)
		config.MaxHeldBytes = max(1, limit/max(1, len(subscriptions)))
	}
	core, err := subscribe.New(nil, c.Handler, config)
	if err != nil {
		return nil, fmt.Errorf("outboxpubsub: consumer %s: %w", c.Name, err)
	}
	return &subscriber{
		project: p, subscriptions: subscriptions, core: core,
		log:       cmp.Or(config.Logger, slog.Default()),
		pullBytes: config.MaxHeldBytes / 16, // gRPC holds an answer about three times over
	}, nil
}

// maxHold is how long a key may fail before its messages return to Pub/Sub. With a running
// handler, it stays below the hour for which Google's clients extend a deadline.
const maxHold = 50 * time.Minute

// Run implements transport.Subscriber. It returns an error that wraps subscribe.ErrConsumerGone if
// a subscription is deleted.
func (s *subscriber) Run(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var running sync.WaitGroup
	var joined atomic.Int64
	errs := make([]error, len(s.subscriptions))
	for i, sub := range s.subscriptions {
		source := &source{
			subscriber: s, subscription: sub, answers: make(chan answer, maxAnswers),
			opened: time.Now(), awaitTimeout: maxAwaitTimeout,
		}
		source.join = func() {
			if joined.Add(1) == int64(len(s.subscriptions)) {
				s.joined.Fire()
			}
		}
		running.Go(func() { source.sendAnswers(ctx) })
		running.Go(func() {
			defer stop()
			defer close(source.answers)
			errs[i] = s.core.RunHolding(ctx, source, subscribe.Holding{
				MaxMessages: s.config.MaxMessages, MaxAge: maxHold, ByKey: true,
			})
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

// Joined implements transport.Subscriber.
func (s *subscriber) Joined() <-chan struct{} { return s.joined.Done() }

// Lag implements transport.Subscriber. Only Cloud Monitoring knows the backlog, but a service also
// learns of outages and rejected credentials from this method.
func (s *subscriber) Lag(context.Context) (int64, error) {
	for _, err := range s.failures.Range {
		return 0, err.(error)
	}
	return 0, errors.ErrUnsupported
}

// maxAwaitTimeout is the longest time for which AwaitsAnswer reports a pull. Pub/Sub may not
// answer a pull on an empty subscription.
const maxAwaitTimeout = 15 * time.Second

// AwaitsAnswer tells service.RunOnce that a pull may still bring a backlog. That holds for the
// first pull that waits, because an immediate one can miss messages, and for a pull that follows
// messages.
func (s *subscriber) AwaitsAnswer() bool {
	for _, until := range s.awaited.Range {
		if time.Now().Before(until.(time.Time)) {
			return true
		}
	}
	return false
}

// Stats returns the delivery counts of all runs so far.
func (s *subscriber) Stats() subscribe.Stats { return s.core.Stats() }

// HeldBytes returns the approximate size of the messages in memory.
func (s *subscriber) HeldBytes() int64 { return s.core.HeldBytes() }
