package subscribe_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// withoutCapacity is a consumer that refuses each offer after two minutes of fake time.
func withoutCapacity(context.Context, string) error {
	time.Sleep(2 * time.Minute)
	return &inbox.HandlerError{Err: relayed.Mark(delivery.ErrNotStarted, inbox.ErrInFlight)}
}

func TestOffersEndBeforeTheBrokersDeadline(t *testing.T) {
	s := &script{pending: []string{"a1", "a2"}, handle: withoutCapacity}
	s.run(t, subscribe.Holding{MaxMessages: 10, MaxAge: 5 * time.Minute})
	s.expect(t, "handle", "a1 a1 a1")
	s.expect(t, "release", "a2 a1")
	s.expect(t, "ack", "")
}

func TestOnlyAThirdPartysWebhookIsOfferedAgain(t *testing.T) {
	for topicIs, want := range map[string]string{"": "a1", external.Verified: "a1 a1 a1"} {
		synctest.Test(t, func(t *testing.T) {
			s := &script{handle: withoutCapacity}
			p, err := subscribe.NewPushed(s, subscribe.Config{HandleTimeout: 5 * time.Minute})
			if err != nil {
				t.Fatal(err)
			}
			_, err = p.Deliver(t.Context(), &subscribe.Delivery{Message: &outbox.Message{
				ID: uuid.New(), Type: "order.placed", Version: 1, Payload: []byte("a1"),
				Attributes: map[string]string{external.TopicIs: topicIs},
			}})
			if !delivery.GaveWay(err) {
				t.Errorf("got %v, want a refusal", err)
			}
			s.expect(t, "handle", want)
		})
	}
}
