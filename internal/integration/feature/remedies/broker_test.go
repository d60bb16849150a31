//go:build servers

package remedies

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

var errRefused = outbox.Unreachable(errors.New("connection refused"))

// faulty is a transport that has some faults until a scene's cause is removed.
type faulty struct {
	transport.Transport
	scene *scene

	connect   error                       // of a new publisher or subscriber
	publish   func(context.Context) error // runs before each publish
	subscribe func(context.Context)       // runs before a subscriber, which has a lag meanwhile
	findings  []transport.Finding
}

// broken returns the change that gives a replica's transport the faults of f.
func (s *scene) broken(f faulty) simulate.Change {
	return func(c *service.Config) {
		f.Transport, f.scene = c.Transport, s
		c.Transport = f
	}
}

// refusing returns the change with which every publish fails.
func (s *scene) refusing(err error) simulate.Change {
	return s.broken(faulty{publish: func(context.Context) error { return err }})
}

func (f faulty) Check(ctx context.Context, t transport.Topology) ([]transport.Finding, error) {
	if f.findings != nil && !f.scene.isFixed() {
		return f.findings, nil
	}
	return f.Transport.Check(ctx, t)
}

func (f faulty) Publisher(ctx context.Context, t transport.Topology) (outbox.Publisher, error) {
	if f.connect != nil && !f.scene.isFixed() {
		return nil, f.connect
	}
	p, err := f.Transport.Publisher(ctx, t)
	return faultyPublisher{p, f}, err
}

type faultyPublisher struct {
	outbox.Publisher
	faults faulty
}

func (p faultyPublisher) Publish(ctx context.Context, m *outbox.Message) error {
	if f := p.faults; f.publish != nil && !f.scene.isFixed() {
		if err := f.publish(ctx); err != nil {
			return err
		}
	}
	return p.Publisher.Publish(ctx, m)
}

func (f faulty) Subscriber(
	ctx context.Context, t transport.Topology, c transport.Consumer, config subscribe.Config,
) (transport.Subscriber, error) {
	if f.connect != nil && !f.scene.isFixed() {
		return nil, f.connect
	}
	s, err := f.Transport.Subscriber(ctx, t, c, config)
	if f.subscribe == nil {
		return s, err
	}
	return lateSubscriber{s, f}, err
}

// lateSubscriber has joined, but delivers nothing until the cause is removed.
type lateSubscriber struct {
	transport.Subscriber
	faults faulty
}

func (s lateSubscriber) Run(ctx context.Context) error {
	s.faults.subscribe(ctx)
	_ = s.faults.scene.awaitFix(ctx) // Run returns if ctx has ended
	return s.Subscriber.Run(ctx)
}

func (lateSubscriber) Joined() <-chan struct{} {
	joined := make(chan struct{})
	close(joined)
	return joined
}

func (s lateSubscriber) Lag(ctx context.Context) (int64, error) {
	if !s.faults.scene.isFixed() {
		return 2, nil
	}
	return s.Subscriber.Lag(ctx)
}
