package service_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// routedBroker is one of a router's transports, and its own publisher and subscriber.
type routedBroker struct {
	transport.Base
	outboxtest.RecordingPublisher
	failure  atomic.Pointer[error] // of Ensure
	isLossy  atomic.Bool
	breaks   chan error // ends a running subscriber
	runs     atomic.Int64
	isJoined chan struct{}
}

func newRoutedBroker() *routedBroker {
	b := &routedBroker{breaks: make(chan error), isJoined: make(chan struct{})}
	b.failure.Store(new(error))
	close(b.isJoined)
	return b
}

func (b *routedBroker) Ensure(context.Context, transport.Topology) error {
	return *b.failure.Load()
}

func (b *routedBroker) Publisher(context.Context, transport.Topology) (outbox.Publisher, error) {
	return b, nil
}

func (b *routedBroker) CheckDurability(context.Context, string) ([]string, error) {
	if b.isLossy.Load() {
		return []string{"it keeps messages in memory"}, nil
	}
	return nil, nil
}

func (b *routedBroker) Subscriber(
	context.Context, transport.Topology, transport.Consumer, subscribe.Config,
) (transport.Subscriber, error) {
	return b, nil
}

func (b *routedBroker) Joined() <-chan struct{}            { return b.isJoined }
func (b *routedBroker) Lag(context.Context) (int64, error) { return 0, nil }

func (b *routedBroker) Run(ctx context.Context) error {
	b.runs.Add(1)
	select {
	case err := <-b.breaks:
		return err
	case <-ctx.Done():
		return nil
	}
}

type topicEvent struct {
	outboxtest.Event
	topic string
}

func (e topicEvent) EventType() outbox.EventType {
	t := e.Event.EventType()
	t.Topic = e.topic
	return t
}

// routedService has one event and one consumer on each of two brokers.
type routedService struct {
	t            *testing.T
	service      *service.Service
	ours, theirs *routedBroker
}

func newRoutedService(t *testing.T) routedService {
	r := routedService{t: t, ours: newRoutedBroker(), theirs: newRoutedBroker()}
	store := memstore.New(1)
	c := service.Config{
		Store: store, Handlers: binding.Set{Service: "shop"}, Logger: slog.New(slog.DiscardHandler),
		Transport: transport.NewRouter(map[string]transport.Transport{"theirs": r.theirs}, r.ours),
	}

	tx := store.Begin()
	for _, topic := range []string{"ours", "theirs"} {
		c.Handlers.AddConsumer(topic, topic, true, nil)
		c.Handlers.Consumer(topic).FormerTopics = []string{topic}
		event := topicEvent{outboxtest.Event{Entity: "1"}, topic}
		if _, err := tx.Enqueue(t.Context(), []outbox.Event{event}); err != nil {
			t.Fatal(err)
		}
	}

	var err error
	r.service, err = service.New(c)
	if err = errors.Join(err, tx.Commit()); err != nil {
		t.Fatal(err)
	}
	return r
}

// routedState counts what each broker has done: first ours, and then theirs.
type routedState struct {
	published, runs [2]int
	isReady         bool
}

// expect compares the state after two simulated minutes.
func (r routedService) expect(want routedState) {
	r.t.Helper()
	time.Sleep(2 * time.Minute)
	probe := httptest.NewRecorder()
	r.service.Probes().ServeHTTP(probe, httptest.NewRequest("GET", "/readyz", nil))

	got := routedState{isReady: probe.Code == 200}
	for i, b := range []*routedBroker{r.ours, r.theirs} {
		got.published[i], got.runs[i] = len(b.Messages()), int(b.runs.Load())
	}
	if got != want {
		r.t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestEachTransportOfARouterStartsByItself(t *testing.T) {
	for _, failure := range []error{outbox.ErrUnreachable, transport.ErrCredentials} {
		synctest.Test(t, func(t *testing.T) {
			r := newRoutedService(t)
			r.theirs.failure.Store(&failure)
			servicetest.Go(t, r.service.Run)
			r.expect(routedState{published: [2]int{1, 0}, runs: [2]int{1, 0}})

			// The relay checks the settings of a broker that arrives late, like any other's.
			r.theirs.isLossy.Store(true)
			r.theirs.failure.Store(new(error))
			r.expect(routedState{published: [2]int{1, 0}, runs: [2]int{1, 1}, isReady: true})

			r.theirs.isLossy.Store(false)
			r.expect(routedState{published: [2]int{1, 1}, runs: [2]int{1, 1}, isReady: true})
		})
	}
}

func TestFailedSubscriberOfARouterStartsAgainByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRoutedService(t)
		servicetest.Go(t, r.service.Run)
		r.theirs.breaks <- subscribe.ErrConsumerGone
		r.expect(routedState{published: [2]int{1, 1}, runs: [2]int{1, 2}, isReady: true})
	})
}

func TestUnusableDatabaseEndsARouterThatAwaitsABroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRoutedService(t)
		r.theirs.failure.Store(&outbox.ErrUnreachable)
		go func() { r.ours.breaks <- outbox.ErrUnusable }()
		if err := r.service.Run(t.Context()); !errors.Is(err, outbox.ErrUnusable) {
			t.Errorf("got %v, want %v", err, outbox.ErrUnusable)
		}
	})
}
