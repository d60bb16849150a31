//go:build servers

package servertest

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
)

func TestLateDeliveriesAreNotDropped(t *testing.T) {
	t.Parallel()
	w, k := newWorld(t), newKeyOrder(t)
	proxy, js := w.connectByProxy(t)
	config := orderedConfig(1)
	config.Consumer.AckWait = time.Hour
	startOrdered(t, js, config, k.handler())
	k.publish(w, 1)
	k.await()
	proxy.Delay(2 * time.Second)
	w.publish(t, event("late", "0"))
	k.published["late"]++
	k.await()
	proxy.Delay(0)
}

func TestMessageThatResemblesAStatusDoesNotStall(t *testing.T) {
	t.Parallel()
	w, k := newWorld(t), newKeyOrder(t)
	_, err := w.js.PublishMsg(t.Context(),
		&nats.Msg{Subject: "orders.placed", Header: nats.Header{"Status": {"paid"}}})
	check(t, err)
	k.publish(w, 1)
	startOrdered(t, w.js, orderedConfig(1), k.handler())
	k.await()
}

func TestConsumerWithoutEnsureReceivesMessages(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	c, err := w.stream.CreateConsumer(t.Context(), orderedConfig(1).Consumer)
	check(t, err)
	w.publish(t, event("k", "1"))
	w.start(t, c, outboxnats.SubscriberConfig{}, failWith(nil))
	w.untilSettled(t, 0)
}

func TestMessagesThatExpireBehindASlowHandlerAreLogged(t *testing.T) {
	t.Parallel()
	// MaxAge cannot be shortened later, because a subscriber reads it at its first pull and times
	// its checks by that value.
	eventually.Unstalled(t, nil, func() error { return expireBehindASlowHandler(t) })
}

// expireBehindASlowHandler lets a message expire unread. It returns an error if that is not logged.
func expireBehindASlowHandler(t *testing.T) error {
	w := newWorld(t, func(c *jetstream.StreamConfig) { c.MaxAge = time.Second })
	var log, handled record
	stalled, resume := context.WithCancel(t.Context())
	defer resume()
	// The queue must stay full, but messages that wait behind a slow handler of their own key soon
	// stop counting towards it. The events therefore have no key, and are not redelivered.
	w.start(t, w.consumer(t, jetstream.ConsumerConfig{AckWait: time.Hour, MaxAckPending: -1}),
		outboxnats.SubscriberConfig{Concurrency: 1, Logger: log.logger(slog.LevelError)},
		func(_ context.Context, m *outbox.Message) error {
			<-stalled.Done()
			handled.add(string(m.Payload))
			return nil
		})
	eventually.True(t, "a full queue", func() bool {
		w.publish(t, event("", "1"))
		return w.look(t).Delivered.Consumer >= 4
	})
	w.publish(t, event("", "unread"))
	eventually.True(t, "expiry", func() bool {
		info, err := w.stream.Info(t.Context())
		return err == nil && info.State.Msgs == 0
	})
	resume()
	// The subscriber looks for expired messages before it pulls.
	eventually.True(t, "a further pull", func() bool {
		w.publish(t, event("", "later"))
		return handled.has("later")
	})
	if !log.has("expired before") {
		return fmt.Errorf("handled %q and logged %q, want an error about the expired message",
			handled.all(), log.all())
	}
	return nil
}
