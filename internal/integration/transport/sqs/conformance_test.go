//go:build unix && servers

package sqs_test

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/motoenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
	outboxsqs "github.com/outboxgen/outboxgen/runtime/publish/sqs"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

func testPublisherConformance(t *testing.T, moto *motoenv.Server, via route) {
	transporttest.TestPublisher(t, func(t *testing.T) conformance.PublisherHarness {
		w := open(t, moto, via)
		receiver := sync.OnceValue(w.consume)
		return conformance.PublisherHarness{
			Publisher: w.publisher, MaxBytes: maxBytes[via],
			Stop: w.disconnect, Restart: w.reconnect,
			Receive: func(_ context.Context, n int) (all []outbox.Message, _ error) {
				for range n {
					all = append(all, *w.next(receiver()))
				}
				return all, nil
			},
		}
	})
}

var maxBytes = map[route]int{direct: 1 << 20, viaSNS: 256 << 10}

func (w *world) disconnect() { w.proxy.Lead("") }
func (w *world) reconnect()  { w.proxy.Lead(w.moto.Address) }

func testSubscriberConformance(t *testing.T, moto *motoenv.Server) {
	harness := func(t *testing.T, ackWait time.Duration) conformance.SubscriberHarness {
		return open(t, moto, direct).harness(ackWait)
	}
	conformance.TestSubscriber(t, harness)
}

func (w *world) harness(ackWait time.Duration) conformance.SubscriberHarness {
	var extensions atomic.Int64
	w.moto.Intercept(func(_ http.ResponseWriter, r motoenv.Request) bool {
		if r.Action == "ChangeMessageVisibilityBatch" && r.Entries[0].VisibilityTimeout > 0 {
			extensions.Add(int64(len(r.Entries)))
		}
		return false
	})
	byURL := outboxsqs.NewTransport(w.account,
		outboxsqs.TransportConfig{Queues: map[string]string{w.queue.Name: *w.queueURL()}})
	observer, err := w.queue.Subscribe(byURL, nil, subscribe.Config{})
	w.must(err)
	pace := time.Tick(100 * time.Millisecond)
	return conformance.SubscriberHarness{
		Publisher: w.publisher, Stop: w.disconnect, Restart: w.reconnect,
		Extensions:     func() int { return int(extensions.Load()) },
		PublishForeign: func(context.Context) error { return w.sendRaw("theirs", "hello") },
		PublishMalformed: func(context.Context) error {
			return w.sendRaw("malformed", `{"specversion": "1.0", "type": "thing.happened@1"}`)
		},
		Unsettled: func(ctx context.Context) (int, error) {
			<-pace
			n, err := observer.Lag(ctx)
			return int(n), err
		},
		Subscribe: func(h inbox.Handler, config subscribe.Config) (conformance.Member, error) {
			proxy := tcpproxy.New(w.T, w.proxy.Address())
			s, err := w.subscriber(w.at(proxy.Address()), h,
				subscription{VisibilityTimeout: ackWait, Subscriber: config})
			return conformance.Member{Subscriber: s, Crash: func() { proxy.Lead("") }}, err
		},
	}
}
