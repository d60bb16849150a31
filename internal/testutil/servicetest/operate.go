package servicetest

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// OnStore returns a program that only operates a store, and knows the given types of event.
func OnStore(store service.Store, types ...outbox.PayloadType) operate.Config {
	return operate.Config{
		Service: service.Config{Store: store, Handlers: binding.Set{Types: types}},
	}
}

// OnBroker is like OnStore for a program with a transport. Its consumers handle nothing themselves.
func OnBroker(
	store service.Store, t transport.Transport, types []outbox.PayloadType, consumers ...string,
) operate.Config {
	handlers := binding.Set{Service: "shop", Types: types}
	for _, name := range consumers {
		handlers.AddConsumer(name, name, true, idleInbox{})
	}
	return operate.Config{Service: service.Config{Store: store, Transport: t, Handlers: handlers}}
}

type idleInbox struct{ inbox.Handler }

func (idleInbox) Upkeep(context.Context) error { return nil }
func (idleInbox) Config() inbox.Config         { return inbox.Config{} }

// Transport is a broker whose behaviour a test gives as functions.
type Transport struct {
	transport.Base
	// Setup, if set, does the work of Ensure.
	Setup func(context.Context) error
	// Connect returns the publisher. Check calls its method CheckTopic, if it has one.
	Connect func(context.Context) (outbox.Publisher, error)
	// Subscribe returns the Run method of a consumer's subscriber.
	Subscribe func(consumer string) (run func(context.Context) error, _ error)
}

// Publishing returns a transport that has only a publisher.
func Publishing(p outbox.Publisher) *Transport {
	return &Transport{Connect: func(context.Context) (outbox.Publisher, error) { return p, nil }}
}

// Ensure implements transport.Transport.
func (t *Transport) Ensure(ctx context.Context, _ transport.Topology) error {
	if t.Setup == nil {
		return nil
	}
	return t.Setup(ctx)
}

// Check implements transport.Transport.
func (t *Transport) Check(
	ctx context.Context, topology transport.Topology,
) (found []transport.Finding, _ error) {
	if t.Connect == nil {
		return nil, nil
	}
	p, err := t.Connect(ctx)
	checker, ok := p.(interface {
		CheckTopic(context.Context, string) error
	})
	if err != nil || !ok {
		return nil, err
	}

	topics := topology.AllTopics()
	if topology.HeartbeatTopic != "" {
		topics = append(topics, topology.HeartbeatTopic)
	}
	for _, topic := range topics {
		if err := checker.CheckTopic(ctx, topic); err != nil {
			f := transport.Finding{Severity: transport.Problem, Topic: topic, Message: err.Error()}
			var graded interface{ Warning() bool }
			if errors.As(err, &graded) && graded.Warning() {
				f.Severity = transport.Warning
			}
			found = append(found, f)
		}
	}
	return found, nil
}

// Publisher implements transport.Transport.
func (t *Transport) Publisher(ctx context.Context, _ transport.Topology) (outbox.Publisher, error) {
	return t.Connect(ctx)
}

// Subscriber implements transport.Transport.
func (t *Transport) Subscriber(
	_ context.Context, _ transport.Topology, c transport.Consumer, _ subscribe.Config,
) (transport.Subscriber, error) {
	run, err := t.Subscribe(c.Name)
	if err != nil {
		return nil, err
	}
	return subscriber(run), nil
}

// subscriber has joined as soon as it exists.
type subscriber func(context.Context) error

func (s subscriber) Run(ctx context.Context) error    { return s(ctx) }
func (subscriber) Lag(context.Context) (int64, error) { return 0, errors.ErrUnsupported }

func (subscriber) Joined() <-chan struct{} {
	joined := make(chan struct{})
	close(joined)
	return joined
}
