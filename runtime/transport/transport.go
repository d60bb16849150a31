package transport

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// Transport connects a service to a broker. Its methods may be called concurrently. An error that
// wraps outbox.ErrUnreachable is temporary, and the call can be repeated.
//
// Implementations embed [Base], so that methods can be added.
type Transport interface {
	// Ensure creates missing topics and subscriptions, so that no consumer misses a later event,
	// even one that runs elsewhere. It needs no right to create anything that exists, and leaves
	// advice on existing settings to Check.
	Ensure(ctx context.Context, t Topology) error
	// Check reports missing topology, missing rights and unsafe settings. It changes nothing. An
	// error means that the check is incomplete.
	Check(ctx context.Context, t Topology) ([]Finding, error)
	// CheckCodecs returns an error if the transport cannot serve t.CodecTopics. It does no I/O.
	CheckCodecs(t Topology) error
	// Publisher returns a publisher for the relay, which is valid until Close.
	Publisher(ctx context.Context, t Topology) (outbox.Publisher, error)
	// Subscriber returns a subscriber for all topics of c, which is one of t.Consumers and has a
	// Handler. ctx limits only this call.
	Subscriber(
		ctx context.Context, t Topology, c Consumer, config subscribe.Config,
	) (Subscriber, error)
	// Retention returns the longest time for which the broker keeps a topic's messages, or 0 if it
	// keeps them for ever. It returns errors.ErrUnsupported if the broker cannot tell.
	Retention(ctx context.Context, topic string) (time.Duration, error)
	// Variables returns the names of the environment variables that the transport recognises.
	Variables() []string
	// Close closes the publishers and connections that the transport opened. Call it after the
	// relay and the subscribers have stopped.
	Close() error

	embedsBase()
}

// Subscriber delivers the messages of all of a consumer's topics to its handler.
type Subscriber interface {
	// Run blocks until it fails, or until ctx is done and the running handlers have returned.
	Run(ctx context.Context) error
	// Joined returns a channel that is closed once the broker has accepted the running subscriber
	// for all its topics, whether as an active replica or as a standby.
	Joined() <-chan struct{}
	// Lag returns the number of messages that the consumer, across all replicas, has not
	// acknowledged, or errors.ErrUnsupported. A service calls it regularly, and takes any other
	// error to mean that the consumer is disconnected. While the consumer is paused, the service
	// calls Lag without Run, and an error only leaves the lag unknown.
	Lag(ctx context.Context) (int64, error)
}

// ErrCredentials is wrapped by errors that report a failed authentication. Only those of a
// publisher also wrap outbox.ErrUnreachable.
var ErrCredentials = broker.ErrCredentials

// Base provides a default for every method of Transport.
type Base struct{}

var _ Transport = Base{}

// Ensure does nothing.
func (Base) Ensure(context.Context, Topology) error { return nil }

// Check reports no findings.
func (Base) Check(context.Context, Topology) ([]Finding, error) { return nil, nil }

// Publisher returns an error that wraps errors.ErrUnsupported.
func (Base) Publisher(context.Context, Topology) (outbox.Publisher, error) {
	return nil, fmt.Errorf("transport: publish: %w", errors.ErrUnsupported)
}

// Subscriber returns an error that wraps errors.ErrUnsupported.
func (Base) Subscriber(context.Context, Topology, Consumer, subscribe.Config) (Subscriber, error) {
	return nil, fmt.Errorf("transport: subscribe: %w", errors.ErrUnsupported)
}

// Retention returns errors.ErrUnsupported.
func (Base) Retention(context.Context, string) (time.Duration, error) {
	return 0, errors.ErrUnsupported
}

// Variables returns nil.
func (Base) Variables() []string { return nil }

// Close does nothing.
func (Base) Close() error { return nil }

func (Base) embedsBase() {}
