package subscribe

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/declared"
	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const (
	// storeAfter is how long a failing message is retried before it moves to the database.
	storeAfter = 3 * time.Second
	// These limit the successors that are stored in one transaction.
	maxStoredMessages, maxStoredBytes = 100, 1 << 20
)

func (s *Subscriber) newRetrier() *inbox.Retrier {
	source, ok := s.source.(broker.TopicSource)
	kept := max(1, s.config.Concurrency/8) // for new messages, since all retries may hang
	return inbox.NewRetrier(s.handler, inbox.RetryConfig{
		Attempt: s.retryStored, Replay: s.replay, Logger: s.config.Logger,
		Concurrency: s.config.Concurrency - kept, Slots: s.slots,
		MaxMessages: int64(s.config.MaxWaiting), MaxBytes: s.config.MaxWaitingBytes,
		ByTopic: ok && source.OrdersByTopic(),
	})
}

// copyOf returns a delivery whose message the handler may modify, so that d can be stored intact.
func copyOf(d *Delivery) *Delivery {
	c, m := *d, *d.Message
	m.Payload = bytes.Clone(m.Payload)
	m.Headers, m.Attributes = maps.Clone(m.Headers), maps.Clone(m.Attributes)
	c.Message = &m
	return &c
}

// shouldStore reports whether a failed delivery should move to the database. It will have been
// failing for wait by its next attempt.
func (s *Subscriber) shouldStore(l *lanes, d *Delivery, cause error, wait time.Duration) bool {
	if s.config.MaxWaiting < 0 {
		return false
	}
	if d.Err != nil { // a retry from the database would not know what is wrong with the message
		return errors.Is(cause, inbox.ErrBlocked) &&
			!declared.PolicyOfFailure(s.handler, cause).Blocks
	}
	if m, ok := d.Receipt.(*held); ok && d.Attempt > 1 && m.holder.room() <= 0 {
		return true
	}
	return errors.Is(cause, inbox.ErrHeld) || errors.Is(cause, inbox.ErrBlocked) ||
		errors.Is(cause, inbox.ErrInterrupted) || l.hasStored(d) || wait >= storeAfter
}

// store moves a failed delivery and its queued successors to the database, and acknowledges them.
// It reports false if the delivery stays with the broker.
func (s *Subscriber) store(
	ctx context.Context, l *lanes, d *Delivery, cause error, delay time.Duration,
) bool {
	if s.retrier == nil {
		s.budget.cannotStore.Store(true)
		return false
	}

	next := l.successors(d)
	tries := delivery.Tries{Attempts: d.Attempt, Since: s.failing.in(ctx).Since(failureKey(d))}
	n, err := s.retrier.Store(delivery.WithHistory(ctx, tries), d.Message, cause, delay,
		messagesOf(next)...)

	// An outage is the one failure that holds up every key anyway, so it stays within the limit.
	isOutage := n == 0 && err == nil && missedHandler(cause)
	if !isOutage {
		s.budget.cannotStore.Store(n == 0 || err != nil)
	}
	if err != nil && s.failing.mayLog() {
		s.config.Logger.WarnContext(ctx, "failing messages stay with the broker, "+
			"where they can delay other keys", "reason", err)
	}
	if n == 0 {
		return false
	}

	l.removeStored(d, next[:n-1])
	s.counts.stored.Add(int64(n))
	for _, stored := range slices.Insert(next[:n-1], 0, d) {
		if l.consumerGone.Load() {
			continue
		}
		if err := stored.Ack(ctx); err != nil {
			logFailure(ctx, s.logOf(stored.Message), err)
		}
	}
	return true
}

// messagesOf returns the messages of the first deliveries, up to one that is unreadable.
func messagesOf(queued []*Delivery) (all []*outbox.Message) {
	size := 0
	for _, d := range queued {
		if d.Err != nil || size >= maxStoredBytes {
			break
		}
		if m, ok := d.Receipt.(*held); ok {
			d = copyOf(d)
			if m.load(d) != nil {
				break
			}
		}
		all, size = append(all, d.Message), size+len(d.Message.Payload)
	}
	return all
}

// successors returns the deliveries that would be handled next if d, which is running, succeeded.
func (l *lanes) successors(d *Delivery) []*Delivery {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := l.byKey[laneOf(d)]
	if at.awaitsOther(d) {
		return nil
	}
	return slices.Clone(at.queue[:min(len(at.queue), maxStoredMessages)])
}

func (l *lanes) removeStored(d *Delivery, next []*Delivery) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := l.byKey[laneOf(d)]
	at.queue = slices.DeleteFunc(at.queue,
		func(queued *Delivery) bool { return slices.Contains(next, queued) })
	at.hasStored = true
	l.recount(at)
}

func (l *lanes) hasStored(d *Delivery) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byKey[laneOf(d)].hasStored
}

// retryStored implements inbox.RetryConfig.Attempt.
func (s *Subscriber) retryStored(
	ctx context.Context, m *outbox.Message, n int,
) (inbox.Outcome, time.Duration, error) {
	d := &Delivery{Message: m, Topic: m.Topic, Attempt: n}
	outcome, err := s.callForStored(ctx, d)
	if err == nil {
		s.recordOutcome(ctx, d, outcome)
		return outcome, 0, nil
	}
	f := s.failureOf(d, err)
	if errors.Is(err, inbox.ErrInterrupted) && !errors.Is(err, inbox.ErrBlocked) {
		// Platforms delay the restart of a process that crashes every few minutes.
		f.delay = max(f.delay, 3*s.config.MaxRetryDelay)
	}
	f.record(ctx, s.withOrigin(s.logOf(m), m), d, err)
	return outcome, f.delay, err
}

// replay implements inbox.RetryConfig.Replay.
func (s *Subscriber) replay(
	ctx context.Context, h inbox.Handler, m *outbox.Message,
) (inbox.Outcome, error) {
	return s.callForStored(ctx, &Delivery{Message: m, Topic: m.Topic, Attempt: 1, handler: h})
}

// callForStored calls the inbox for a message from the database. Like a delivery's handler, its
// handler may finish within DrainTimeout after ctx has ended.
func (s *Subscriber) callForStored(ctx context.Context, d *Delivery) (inbox.Outcome, error) {
	work := &lasting{s.retries.work, context.WithoutCancel(ctx)}
	if delivery.From(ctx).IsApart() {
		return s.callWithTimeout(work, d)
	}
	return s.callInGoroutine(work, d, func() bool { return ctx.Err() != nil })
}

// lasting lasts as long as its Context, but prefers the values of another context.
type lasting struct {
	context.Context
	values context.Context // cannot be cancelled
}

// Value falls back on the other context, so that package context finds what cancels it.
func (c *lasting) Value(key any) any {
	if v := c.values.Value(key); v != nil {
		return v
	}
	return c.Context.Value(key)
}
