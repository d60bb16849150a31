//go:build servers

package subscribe_test

import (
	"context"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// TestSubscriberOnABrokerInMemory also shows that the suite can be passed without a server.
func TestSubscriberOnABrokerInMemory(t *testing.T) {
	t.Parallel()
	conformance.TestSubscriber(t,
		func(_ *testing.T, ackWait time.Duration) conformance.SubscriberHarness {
			b := newBroker(ackWait)
			return conformance.SubscriberHarness{
				Publisher: b,
				PublishForeign: func(context.Context) error {
					m := &outbox.Message{ID: uuid.New(), Topic: conformance.Topic}
					return b.keep(m, cloudevents.ErrForeign)
				},
				PublishMalformed: func(context.Context) error {
					return b.keep(nil, &cloudevents.AttributeError{
						Attribute: "time", Problem: "is missing",
					})
				},
				Subscribe: func(h inbox.Handler, c subscribe.Config) (conformance.Member, error) {
					source := &source{broker: b}
					s, err := subscribe.New(source, h, c)
					return conformance.Member{Subscriber: s, Crash: source.crash}, err
				},
				Unsettled: func(context.Context) (int, error) {
					return b.count(func() int { return len(b.kept) }), nil
				},
				Extensions: func() int { return b.count(func() int { return b.extensions }) },
				Stop:       func() { b.setDown(true) },
				Restart:    func() { b.setDown(false) },
			}
		})
}
