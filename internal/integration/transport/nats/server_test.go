//go:build servers

package servertest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
)

// Servers before 2.10.4 ignore a +TERM that has a reason.
func TestRejectionWorksOnOldServers(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	answers := w.answers(t, 1)
	_, err := w.js.Publish(t.Context(), "orders.placed", []byte("a stranger"))
	check(t, err)
	w.start(t, w.consumer(t, jetstream.ConsumerConfig{}), outboxnats.SubscriberConfig{},
		func(context.Context, *outbox.Message) error { return nil })
	answer, err := answers.NextMsg(eventually.Patience)
	check(t, err)
	if strings.HasPrefix(string(answer.Data), "+TERM ") {
		t.Errorf("answered %q", answer.Data)
	}
}

// MaxAge and DeleteMsg look the same to a consumer, but DeleteMsg cannot race with the test.
func TestRemovedFailingEventIsLogged(t *testing.T) {
	t.Parallel()
	for _, ordered := range []bool{false, true} {
		for _, key := range []string{"k", ""} {
			t.Run(fmt.Sprintf("ordered=%v key=%s", ordered, key), func(t *testing.T) {
				t.Parallel()
				w := newWorld(t)
				var log, calls record
				h := handlerFunc(func(_ context.Context, m *outbox.Message) error {
					if string(m.Payload) == "first" {
						calls.add("first")
						return errors.New("no stock")
					}
					return nil
				})
				config := orderedConfig(1)
				config.Subscriber.Logger = log.logger(slog.LevelError)
				if ordered {
					startOrdered(t, w.js, config, h)
				} else {
					w.start(t, w.consumer(t, config.Consumer), config.Subscriber, h)
				}
				w.publish(t, event(key, "first"), event(key, "second"))
				eventually.True(t, "a failure", func() bool { return calls.has("first") })
				check(t, w.stream.DeleteMsg(t.Context(), 1))
				eventually.True(t, "an error", func() bool { return log.has("MaxAge") })
				w.untilSettled(t, 0)
			})
		}
	}
}

func TestMessagesThatExpiredUnreadAreLogged(t *testing.T) {
	t.Parallel()
	w, k := newWorld(t), newKeyOrder(t)
	config := orderedConfig(1)
	first := startOrdered(t, w.js, config, k.handler())
	k.publish(w, 1)
	k.await()
	first.Stop()
	k.publish(w, 1)
	stream := w.stream.CachedInfo().Config
	stream.MaxAge, stream.Duplicates = 100*time.Millisecond, 100*time.Millisecond
	_, err := w.js.UpdateStream(t.Context(), stream)
	check(t, err)
	eventually.True(t, "expiry", func() bool {
		info, err := w.stream.Info(t.Context())
		return err == nil && info.State.Msgs == 0
	})
	var log record
	config.Subscriber.Logger = log.logger(slog.LevelError)
	startOrdered(t, w.js, config, k.handler())
	eventually.True(t, "an error", func() bool { return log.has("MaxAge") })
}

func TestCheckTopicReportsAsyncPersistence(t *testing.T) {
	t.Parallel()
	w := newWorld(t, func(c *jetstream.StreamConfig) { c.PersistMode = jetstream.AsyncPersistMode })
	if publisher(t, w.js).CheckTopic(t.Context(), "orders.placed") == nil {
		t.Error("CheckTopic finds nothing")
	}
}

// The sealed stream is real. The other answers are given in a stream's place, by their codes.
func TestStreamFailuresCostNoAttempt(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	config := w.stream.CachedInfo().Config
	config.Sealed = true
	_, err := w.js.UpdateStream(t.Context(), config)
	check(t, err)
	topics := []string{"orders.placed"}
	for name, code := range map[string][2]int{"busy": {429, 10167}, "proposed": {409, 10158}} {
		_, err := w.nc.Subscribe(name, func(m *nats.Msg) {
			_ = m.Respond(fmt.Appendf(nil, `{"error":{"code":%d,"err_code":%d,"description":%q}}`,
				code[0], code[1], name))
		})
		w.subscribed(t, err)
		topics = append(topics, name)
	}
	p := publisher(t, w.js)
	for _, topic := range topics {
		m := event("k", "{}")
		m.Topic = topic
		if err := p.Publish(t.Context(), m); !errors.Is(err, outbox.ErrUnreachable) {
			t.Errorf("charged to the event: %v", err)
		}
	}
}

// A replicated stream of server 2.10 that was full answers so to each further attempt, until its
// duplicate window has passed. The message is not stored.
func TestDuplicateOfUnstoredMessageCostsNoAttempt(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	_, err := w.nc.Subscribe("full", func(m *nats.Msg) {
		_ = m.Respond([]byte(`{"stream":"FULL","seq":0,"duplicate":true}`))
	})
	w.subscribed(t, err)
	m := event("k", "{}")
	m.Topic = "full"
	if err := publisher(t, w.js).Publish(t.Context(), m); !errors.Is(err, outbox.ErrUnreachable) {
		t.Errorf("got %v", err)
	}
}
