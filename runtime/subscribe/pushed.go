package subscribe

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/internal/runtime/pausing"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Pushed is a subscriber for transports whose sender waits for each result, such as webhooks. The
// sender keeps key order and retries failures, so there is no Source or Receipt.
//
// While the consumer is paused, Pushed refuses the consumer's events and stops its replays.
type Pushed struct {
	s               *Subscriber
	gate            *pausing.Gate
	accepting, work context.Context
	stop, abort     context.CancelCauseFunc

	mu      sync.Mutex
	values  context.Context // the argument of Run
	running sync.WaitGroup
}

// NewPushed returns a subscriber that accepts deliveries at once, or an error if config is invalid.
func NewPushed(handler inbox.Handler, config Config) (*Pushed, error) {
	s, err := New(nil, handler, config)
	if err != nil {
		return nil, err
	}
	p := &Pushed{s: s, gate: pausing.New(handler), values: context.Background()}
	p.accepting, p.stop = context.WithCancelCause(context.Background())
	p.work, p.abort = context.WithCancelCause(context.Background())
	return p, nil
}

// Stats returns the delivery counts so far.
func (p *Pushed) Stats() Stats { return p.s.Stats() }

// Paused reports whether the consumer is paused, and its running handlers have returned.
func (p *Pushed) Paused() bool { return p.gate.Stopped() }

// Run maintains the inbox until ctx is done or the inbox reports outbox.ErrUnusable, which it
// returns. It then refuses deliveries for good, and waits for the running ones.
func (p *Pushed) Run(ctx context.Context) error {
	maintaining, endUpkeep := context.WithCancel(context.WithoutCancel(ctx))
	var upkeep sync.WaitGroup
	upkeep.Go(func() {
		p.gate.Run(maintaining, func(ctx context.Context) { p.s.maintain(ctx, p.work) })
	})
	p.mu.Lock()
	p.values = ctx
	p.mu.Unlock()
	select {
	case <-ctx.Done():
	case <-p.accepting.Done():
	}
	p.mu.Lock()
	p.stop(nil)
	p.mu.Unlock()
	defer time.AfterFunc(p.s.config.DrainTimeout, func() { p.abort(nil) }).Stop()
	p.running.Wait()
	endUpkeep()
	upkeep.Wait()
	if cause := context.Cause(p.accepting); errors.Is(cause, outbox.ErrUnusable) {
		return cause
	}
	return nil
}

// Deliver handles d, and returns nil if it may be acknowledged. Otherwise it suggests a delay.
// Cancelling ctx ends the wait for a free handler, but not the handler itself, whose context has
// the values of both ctx and the argument of Run.
func (p *Pushed) Deliver(ctx context.Context, d *Delivery) (retry time.Duration, err error) {
	if !p.s.waiters.take(p.s.slots, p.accepting.Done(), ctx.Done()) {
		return 0, broker.ErrStopped
	}
	defer func() { <-p.s.slots }()
	values, ok := p.enter()
	if !ok {
		return 0, broker.ErrStopped
	}
	defer p.running.Done()
	ctx, cancel := context.WithCancel(merge(ctx, values))
	defer cancel()
	defer context.AfterFunc(p.work, cancel)()
	if d.Message, err = p.s.Decode(ctx, d.Message); err != nil {
		p.s.config.Logger.WarnContext(ctx, "decoding failed", "error", err)
		return 0, fmt.Errorf("%w: %w", broker.ErrStopped, err)
	}
	if !p.s.admit(d) {
		p.s.recordUnreadable(ctx, d)
		return p.s.config.MaxRetryDelay, d.Err
	}
	admitted, leave, err := p.gate.Enter(ctx, d.Message)
	if errors.Is(err, pausing.ErrIgnored) {
		p.s.counts.ignored.Add(1)
		return 0, nil
	} else if err != nil {
		if !errors.Is(err, relayed.ErrPaused) {
			p.s.logOf(d.Message).WarnContext(ctx, "an event was not applied", "error", err)
		}
		return pausing.RetryDelay, err
	}
	defer leave()
	outcome, err := p.s.callInGoroutine(delivery.WithShared(admitted), d,
		func() bool { return p.mustAnswer(d) })
	switch {
	case err == nil:
		p.s.recordOutcome(ctx, d, outcome)
		return 0, nil
	case ctx.Err() != nil:
		return 0, broker.ErrStopped
	case p.s.isFinal(err):
		p.stop(err)
	}
	f := p.s.failureOf(d, err)
	f.record(ctx, p.s.withOrigin(p.s.logOf(d.Message), d.Message), d, err)
	return f.delay, err
}

// mustAnswer reports whether a message that has only waited goes back to its sender. A relay soon
// repeats the message. A third party may never do so, so its message waits for one HandleTimeout.
func (p *Pushed) mustAnswer(d *Delivery) bool {
	isThirdParty := d.Message.Attributes[external.TopicIs] == external.Verified
	return !isThirdParty || time.Since(d.began) >= p.s.config.HandleTimeout
}

// enter registers a running delivery, unless the subscriber is stopping.
func (p *Pushed) enter() (values context.Context, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	ok = p.accepting.Err() == nil && p.values.Err() == nil
	if ok {
		p.running.Add(1)
	}
	return p.values, ok
}
