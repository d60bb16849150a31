package simulator

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// ackWait is the time after which a memoryQueue delivers an unanswered message again.
const ackWait = 6 * time.Second

// memoryQueue is a broker with one consumer. Unlike a real broker's client, it makes each call in
// the runtime's goroutine and repeats none, so that the runtime sees every failure.
type memoryQueue struct {
	arrived chan struct{}

	mu       sync.Mutex
	last     uint64
	newest   outbox.Message
	messages []*queued // those that have not been acknowledged
}

type queued struct {
	outbox.Message
	sequence uint64
	attempts int
	due      time.Time
}

func (q *memoryQueue) change(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	f()
	select {
	case q.arrived <- struct{}{}:
	default:
	}
}

func (q *memoryQueue) add(m outbox.Message) {
	q.change(func() {
		q.last, q.newest = q.last+1, m
		q.messages = append(q.messages, &queued{Message: m, sequence: q.last})
	})
}

// repeatNewest adds a duplicate of the newest message, which edit may change.
func (q *memoryQueue) repeatNewest(edit func(*outbox.Message)) {
	q.mu.Lock()
	m := q.newest
	q.mu.Unlock()
	edit(&m)
	q.add(m)
}

func (q *memoryQueue) length() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.messages)
}

func copyOf(m *outbox.Message) outbox.Message {
	c := *m
	c.Payload, c.Headers = slices.Clone(m.Payload), maps.Clone(m.Headers)
	return c
}

// queueClient is one process's transport.
type queueClient struct {
	transport.Base
	w     *trial
	alive context.Context // ends when the process crashes
}

func (c queueClient) call(name string, f func()) error {
	if c.alive.Err() != nil {
		return outbox.Unreachable(errLost)
	}
	return c.w.injector.around(name, func() error {
		f()
		return nil
	})
}

func (c queueClient) Publisher(context.Context, transport.Topology) (outbox.Publisher, error) {
	return c, nil
}

func (c queueClient) Publish(_ context.Context, m *outbox.Message) error {
	if err := c.w.failureOf("publish " + labelOf(m)); err != nil {
		return err
	}
	if m.Key == filler {
		return nil
	}
	return c.call("Publish", func() { c.w.queue.add(copyOf(m)) })
}

func (c queueClient) Subscriber(
	_ context.Context, _ transport.Topology, to transport.Consumer, config subscribe.Config,
) (transport.Subscriber, error) {
	c.w.queue.change(func() { // the earlier subscriber's messages return to the queue
		for _, m := range c.w.queue.messages {
			m.due = time.Time{}
		}
	})
	s, err := subscribe.New(c, to.Handler, config)
	return queueSubscriber{s, c.w.queue}, err
}

type queueSubscriber struct {
	*subscribe.Subscriber
	queue *memoryQueue
}

func (s queueSubscriber) Lag(context.Context) (int64, error) { return int64(s.queue.length()), nil }

func (queueClient) AckWait() time.Duration { return ackWait }

func (c queueClient) Fetch(ctx context.Context, n int, deliver func(*subscribe.Delivery)) error {
	var due []*subscribe.Delivery
	pause := time.Second
	err := c.call("Fetch", func() { due, pause = c.take(n) })
	for _, d := range due {
		deliver(d)
	}
	if err == nil && len(due) == 0 {
		select {
		case <-c.w.queue.arrived:
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
	return err
}

// take returns up to n messages that are due, and the time until it should be called again.
func (c queueClient) take(n int) (due []*subscribe.Delivery, pause time.Duration) {
	q, pause := c.w.queue, time.Second
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, m := range q.messages {
		if wait := time.Until(m.due); wait > 0 {
			pause = min(pause, wait)
		} else if len(due) < n {
			m.attempts, m.due = m.attempts+1, time.Now().Add(ackWait)
			message := copyOf(&m.Message)
			due = append(due, &subscribe.Delivery{
				Message: &message, Topic: m.Topic, Sequence: m.sequence, Attempt: m.attempts,
				Published: m.CreatedAt, Receipt: receipt{c, m},
			})
		}
	}
	return due, pause
}

type receipt struct {
	client  queueClient
	message *queued
}

func (r receipt) Ack(context.Context) error {
	q := r.client.w.queue
	return r.client.call("Ack", func() {
		q.change(func() {
			q.messages = slices.DeleteFunc(q.messages,
				func(m *queued) bool { return m == r.message })
		})
	})
}

func (r receipt) postpone(name string, d time.Duration) error {
	return r.client.call(name, func() {
		r.client.w.queue.change(func() { r.message.due = time.Now().Add(d) })
	})
}

func (r receipt) Nack(_ context.Context, d time.Duration) error { return r.postpone("Nack", d) }
func (r receipt) Release(context.Context) error                 { return r.postpone("Release", 0) }

func (r receipt) Extend(context.Context) error { return r.postpone("Extend", ackWait) }

func (r receipt) Reject(_ context.Context, reason string) error {
	r.client.w.Errorf("the consumer rejected %s: %s", labelOf(&r.message.Message), reason)
	return nil
}
