//go:build servers

package outboxwebhook

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// balancer passes requests to its receivers in turn. While it is down, it drops connections.
type balancer struct {
	*httptest.Server
	down atomic.Bool

	mu        sync.Mutex
	receivers []*Receiver
}

func newBalancer(t *testing.T, receivers ...*Receiver) *balancer {
	b := &balancer{receivers: receivers}
	b.Server = httptest.NewTestServer(t, b)
	b.Start()
	return b
}

func (b *balancer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.mu.Lock()
	if b.down.Load() || len(b.receivers) == 0 {
		b.mu.Unlock()
		panic(http.ErrAbortHandler)
	}
	next := b.receivers[0]
	b.receivers = append(b.receivers[1:], next)
	b.mu.Unlock()
	next.ServeHTTP(w, r)
}

func (b *balancer) set(r *Receiver, present bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.receivers = slices.DeleteFunc(b.receivers, func(other *Receiver) bool { return other == r })
	if present {
		b.receivers = append(b.receivers, r)
	}
}

func (b *balancer) stop()    { b.down.Store(true); b.CloseClientConnections() }
func (b *balancer) restart() { b.down.Store(false) }

func TestPublisherConformance(t *testing.T) {
	t.Parallel()
	conformance.TestPublisher(t, func(t *testing.T) conformance.PublisherHarness {
		var received outboxtest.RecordingPublisher
		b, taken := newBalancer(t, receiverOf(t, received.Publish)), 0
		return conformance.PublisherHarness{
			Publisher: publisherTo(t, b.URL), Stop: b.stop, Restart: b.restart, MaxBytes: 2 << 20,
			Receive: func(ctx context.Context, n int) ([]outbox.Message, error) {
				taken += n
				all, err := received.Wait(ctx, taken)
				if err != nil {
					return nil, err
				}
				return all[taken-n : taken], nil
			},
		}
	})
}

// sender plays the broker in the subscriber suite: it is an outbox and a relay. Each row holds the
// number of a function that sends one request.
type sender struct {
	*balancer
	t         *testing.T
	publisher *Publisher
	store     *memstore.Store
	requests  sync.Map
	count     atomic.Int64
}

type request = func(context.Context) error

func (s *sender) enqueue(ctx context.Context, key string, id outbox.ID, r request) error {
	n, tx := fmt.Sprint(s.count.Add(1)), s.store.Begin()
	s.requests.Store(n, r)
	_, err := tx.Enqueue(ctx, []outbox.Event{outboxtest.Event{Entity: key}},
		outbox.WithID(id), outbox.WithHeader("n", n))
	return errors.Join(err, tx.Commit())
}

func (s *sender) Publish(ctx context.Context, m *outbox.Message) error {
	return s.enqueue(ctx, m.Key, m.ID, func(ctx context.Context) error {
		return s.publisher.Publish(ctx, m)
	})
}

// raw enqueues a signed body. If final is true, the sender gives up after a 400.
func (s *sender) raw(body string, final bool) request {
	return func(ctx context.Context) error {
		e, id := s.publisher.endpoints[conformance.Topic], webhookID(event())
		return s.enqueue(ctx, "", outbox.ID{}, func(ctx context.Context) error {
			r, err := s.publisher.send(ctx, e, http.MethodPost, id, []byte(body))
			if err != nil || final && r.StatusCode == http.StatusBadRequest {
				return err
			}
			return s.publisher.judge(e, r)
		})
	}
}

// relay starts the relay, which retries after delay, or promptly if that is 0.
func (s *sender) relay(delay *atomic.Int64) {
	r, err := outbox.NewRelay(s.store, handler(func(ctx context.Context, m *outbox.Message) error {
		r, pending := s.requests.Load(m.Headers["n"])
		if !pending {
			return nil // a version that was sent early; the suite's handlers do not deduplicate
		}
		err := r.(request)(ctx)
		if err == nil {
			s.requests.Delete(m.Headers["n"])
		}
		return outbox.RetryAfter(err, time.Duration(delay.Load()))
	}), outbox.Config{
		Logger: slog.New(slog.DiscardHandler), MaxAttempts: outbox.Unlimited,
		PollInterval: 20 * time.Millisecond, Lease: time.Hour, PublishTimeout: time.Minute,
		MinRetryDelay: time.Millisecond, MaxRetryDelay: 50 * time.Millisecond,
	})
	must(s.t, err)
	servicetest.Go(s.t, r.Run)
}

type member struct {
	*Receiver
	balancer *balancer
}

func (m member) Stats() subscribe.Stats { return m.Receiver.Stats()[0] }

func (m member) Run(ctx context.Context) error {
	defer m.balancer.set(m.Receiver, false)
	return m.Receiver.Run(ctx)
}

func TestReceiverConformance(t *testing.T) {
	t.Parallel()
	conformance.TestSubscriber(t, openSender)
}

func openSender(t *testing.T, _ time.Duration) conformance.SubscriberHarness {
	b := newBalancer(t)
	s := &sender{
		balancer: b, t: t, publisher: publisherTo(t, b.URL), store: memstore.New(4),
	}
	var delay atomic.Int64
	start := sync.OnceFunc(func() { s.relay(&delay) })
	return conformance.SubscriberHarness{
		Publisher: s, Stop: b.stop, Restart: b.restart,
		PublishForeign:   s.raw(`{"outboxtopic":"`+conformance.Topic+`"}`, true),
		PublishMalformed: s.raw(`{"specversion":"1.0","type":"a@1","id":"1","time":"x"}`, false),
		Unsettled:        func(context.Context) (int, error) { return len(s.store.Pending()), nil },
		Subscribe: func(h inbox.Handler, c subscribe.Config) (conformance.Member, error) {
			r, err := NewReceiver(ReceiverConfig{Secrets: []string{secret}, Config: c}, h)
			if c.MinRetryDelay > time.Hour { // the suite expects no retry, even after a handover
				delay.Store(int64(c.MinRetryDelay))
			}
			b.set(r, true)
			start()
			crash := func() { b.set(r, false); b.CloseClientConnections() }
			return conformance.Member{Subscriber: member{r, b}, Crash: crash}, err
		},
	}
}
