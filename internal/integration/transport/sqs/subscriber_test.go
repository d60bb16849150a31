//go:build unix && servers

package sqs_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/motoenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// testLateVersion publishes the known version only after the unknown one has locked the group.
func testLateVersion(w *world) {
	known, successor := event("k", "1"), event("k", "2")
	unknown := *known
	unknown.Version = 2
	var applied atomic.Bool
	r := w.subscribe(subscription{},
		func(_ context.Context, m *outbox.Message) error {
			if m.Version == 2 && !applied.Load() {
				return inbox.ErrUnknownVersion
			}
			applied.Store(true)
			return nil
		})
	w.publish(&unknown)
	eventually.True(w, "the version is refused",
		func() bool { return r.Stats().UnknownVersion > 0 })
	w.publish(known, successor)
	w.expect(r, known, successor)
}

func testMaxHold(w *world) {
	sent := events(15, "k")
	w.publish(sent[:10]...)
	w.publish(sent[10:]...)
	var deliveries atomic.Int64
	w.expect(w.subscribe(subscription{
		MaxHold: time.Millisecond, VisibilityTimeout: time.Hour,
		Subscriber: subscribe.Config{MinRetryDelay: 10_000 * time.Hour},
	}, func(context.Context, *outbox.Message) error {
		if deliveries.Add(1) <= 4 {
			return errors.New("no stock")
		}
		return nil
	}), sent...)
}

func testEnvelope(w *world) {
	w.ensure("wrapped")
	w.subscribeQueue(nil)
	m := event("k", `{"a":1}`)
	m.Headers = map[string]string{"tenant": "north"}
	w.publish(m)
	got := w.next(w.consume())
	if got.ID != m.ID || got.Topic != topic || !maps.Equal(got.Headers, m.Headers) ||
		!bytes.Equal(got.Payload, m.Payload) {
		w.Errorf("got %v with headers %v and payload %s", got, got.Headers, got.Payload)
	}
}

func testForeignGroup(w *world) {
	w.must(w.sendRaw("event-7", "hello"))
	got := w.next(w.subscribe(subscription{Subscriber: subscribe.Config{
		Adopt: func(*outbox.Message) bool { return true },
	}}, nil))
	if got.Key != "event-7" || got.Topic != topic {
		w.Errorf("got key %q and topic %q, want event-7 and %s", got.Key, got.Topic, topic)
	}
}

func testOldMessage(w *world) {
	var receives atomic.Int64
	w.moto.Intercept(func(out http.ResponseWriter, r motoenv.Request) bool {
		if r.Action != "ReceiveMessage" {
			return false
		}
		if receives.Add(1) > 1 {
			return motoenv.Fail(400, "QueueDoesNotExist", "")(out, r)
		}
		fmt.Fprintf(out, `{"Messages": [{"Attributes": {"SentTimestamp": "%d"}}]}`,
			time.Now().AddDate(0, 0, -8).UnixMilli())
		return true
	})
	var log strings.Builder
	_ = w.subscribe(subscription{
		Subscriber: subscribe.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))},
	}, nil).wait()
	if !strings.Contains(log.String(), "half the queue's retention") {
		w.Errorf("the log does not mention retention:\n%s", &log)
	}
}

func testDeletedQueue(w *world) {
	r := w.consume()
	w.publish(event("k", "{}"))
	w.next(r)
	_, err := w.account.SQS.DeleteQueue(w.Context(), &sqs.DeleteQueueInput{QueueUrl: w.queueURL()})
	w.must(err)
	w.expectError(r.wait(), subscribe.ErrConsumerGone, "")
	w.expectFinding(w.publisher.CheckTopic(w.Context(), topic), warning, "is missing")
}
