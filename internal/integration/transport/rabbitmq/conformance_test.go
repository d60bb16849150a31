//go:build unix && servers

package rabbitmq_test

import (
	"context"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/rabbitmqenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

func testPublisherConformance(t *testing.T, node *rabbitmqenv.Server) {
	transporttest.TestPublisher(t, func(t *testing.T) conformance.PublisherHarness {
		w := open(t, node)
		w.server = w.at(node.Address())
		receiver := w.consume()
		return conformance.PublisherHarness{
			Publisher: w.publisher, MaxBytes: rabbitmqenv.MaxMessageBytes,
			Stop: w.disconnect, Restart: w.reconnect,
			Receive: func(_ context.Context, n int) (all []outbox.Message, _ error) {
				for range n {
					all = append(all, *w.next(receiver))
				}
				return all, nil
			},
		}
	})
}

func (w *world) disconnect() { w.proxy.Lead("") }
func (w *world) reconnect()  { w.proxy.Lead(w.node.Address()) }

func testSubscriberConformance(t *testing.T, node *rabbitmqenv.Server) {
	harness := func(t *testing.T, _ time.Duration) conformance.SubscriberHarness {
		w, pace := open(t, node), time.Tick(50*time.Millisecond)
		return conformance.SubscriberHarness{
			Publisher: w.publisher, SingleActive: true, Subscribe: w.member,
			Stop: w.disconnect, Restart: w.reconnect,
			PublishForeign: func(context.Context) error {
				return w.publishRaw(amqp.Publishing{Body: []byte("hello")})
			},
			PublishMalformed: func(context.Context) error {
				return w.publishRaw(amqp.Publishing{
					Headers: amqp.Table{"ce-specversion": "1.0", "ce-type": "thing.happened@1"},
				})
			},
			Unsettled: func(ctx context.Context) (int, error) {
				<-pace // each call starts a process
				return node.Messages(ctx, w.vhost, w.queue.Name)
			},
		}
	}
	conformance.TestSubscriber(t, harness)
}

func (w *world) member(h inbox.Handler, config subscribe.Config) (conformance.Member, error) {
	proxy := tcpproxy.New(w.T, w.proxy.Address())
	s, err := w.queue.subscriber(w.at(proxy.Address()), h, subscription{Subscriber: config})
	return conformance.Member{Subscriber: s, Crash: func() { proxy.Lead("") }}, err
}
