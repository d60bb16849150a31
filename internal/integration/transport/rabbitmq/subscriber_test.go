//go:build unix && servers

package rabbitmq_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// window is the subscriber's prefetch count.
const window = 2000

var (
	errNoStock = errors.New("no stock")
	noRetries  = subscribe.Config{MinRetryDelay: 10_000 * time.Hour}
)

// testManyHandovers exceeds version 4's default delivery limit. Some messages are beyond the
// prefetch window, and would overtake those that returned to the back of the queue.
func testManyHandovers(w *world) {
	sent := events(window+7, "k")
	w.publish(sent...)
	var calls atomic.Int64
	failing := w.subscribe(subscription{
		MaxHold: time.Millisecond, Subscriber: noRetries,
	}, func(context.Context, *outbox.Message) error {
		calls.Add(1)
		return errNoStock
	})
	eventually.True(w, "the queue was handed over 23 times",
		func() bool { return calls.Load() > 23 })
	failing.stop()
	w.must(failing.wait())
	w.expect(w.consume(), sent...)
}

func testStandbyWaits(w *world) {
	sent := events(window+17, "k")
	w.publish(sent[:window+2]...)
	var started atomic.Bool
	blocked, release := context.WithCancel(w.Context())
	defer release()
	active := w.subscribe(subscription{},
		func(context.Context, *outbox.Message) error {
			started.Store(true)
			<-blocked.Done()
			return nil
		})
	eventually.True(w, "the handler runs", started.Load)
	standby := w.consume()
	w.expectLag(standby, 2)
	active.stop()
	for _, m := range sent[window+2:] {
		w.publish(m)
	}
	release()
	w.must(active.wait())
	w.expect(active, sent[0])
	w.expect(standby, sent[1:]...)
}

func (w *world) expectLag(r replica, want int64) {
	w.Helper()
	eventually.True(w, fmt.Sprint("the lag is ", want), func() bool {
		got, err := r.Lag(w.Context())
		return err == nil && got == want
	})
}

func testNearlyFullWindow(w *world) {
	last := event("other", "")
	w.publish(append(events(window-1, "failing"), last)...)
	r := w.subscribe(subscription{Subscriber: noRetries},
		func(_ context.Context, m *outbox.Message) error {
			if m.Key == "failing" {
				return errNoStock
			}
			return nil
		})
	w.expect(r, last)
	w.expectLag(r, window-1)
}

func testDeletedQueue(w *world) {
	r := w.consume()
	w.expectLag(r, 0)
	_, err := w.channel().QueueDelete(w.queue.Name, false, false, false)
	w.must(err)
	w.expectError(r.wait(), subscribe.ErrConsumerGone, "no queue")
}

func testForeignIDs(w *world) {
	r := w.subscribe(subscription{Subscriber: subscribe.Config{
		Adopt: func(*outbox.Message) bool { return true },
	}}, nil)
	ids := map[outbox.ID]bool{}
	for _, id := range []string{"a", "a", "b", "", ""} {
		w.must(w.publishRaw(amqp.Publishing{MessageId: id, Headers: amqp.Table{
			"n": 7, "bytes": []byte("b"), "nested": amqp.Table{}, "x-delivery-count": int64(-5),
		}}))
		m := w.next(r)
		if ids[m.ID] = true; fmt.Sprint(m.Headers) != "map[bytes:b n:7]" {
			w.Errorf("got headers %v, want bytes and n", m.Headers)
		}
	}
	if len(ids) != 4 {
		w.Errorf("got %d ids, want 4", len(ids))
	}
}

// testConsumerTimeout lets the server close the channel twice, as it does if MaxHold is too long.
func testConsumerTimeout(w *world) {
	setTimeout := func(d time.Duration) {
		_, err := w.node.Eval(w.Context(), fmt.Sprintf("[application:set_env(rabbit, K, %d) || "+
			"K <- [consumer_timeout, channel_tick_interval]]", d.Milliseconds()))
		w.must(err)
	}
	setTimeout(200 * time.Millisecond)
	defer setTimeout(30 * time.Minute)
	sent := events(window+7, "k")
	w.publish(sent...)
	w.expect(w.subscribe(subscription{Subscriber: noRetries},
		failingTimes(2)), sent...)
}

func failingTimes(n int64) handler {
	var calls atomic.Int64
	return func(context.Context, *outbox.Message) error {
		if calls.Add(1) <= n {
			return errNoStock
		}
		return nil
	}
}
