package outboxlocal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/broker/report"
	"github.com/outboxgen/outboxgen/internal/runtime/pausing"
	"github.com/outboxgen/outboxgen/internal/runtime/presence"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// TransportConfig configures a Transport.
type TransportConfig struct {
	// Publisher configures the delivery of events to the consumers.
	Publisher PublisherConfig
}

// Transport runs a service without a broker: its publisher calls the handlers of all consumers, so
// none of them can run elsewhere.
type Transport struct {
	transport.Base
	//lint:ignore U1000 its unexported method implements broker.Brokerless
	direct
	config TransportConfig
	opened broker.Closers
	gates  sync.Map // from a consumer's name to its *pausing.Gate
}

type direct = broker.Direct

var _ broker.Brokerless = (*Transport)(nil)

// NewTransport returns a transport.
func NewTransport(config TransportConfig) *Transport { return &Transport{config: config} }

// Close implements transport.Transport.
func (t *Transport) Close() error {
	t.gates.Clear()
	return t.opened.Close()
}

var errElsewhere = errors.New("it would miss every event, because it runs elsewhere; " +
	"give it a handler, or use a broker")

// Check implements transport.Transport.
func (t *Transport) Check(
	_ context.Context, topology transport.Topology,
) ([]transport.Finding, error) {
	var r report.Report
	for _, c := range topology.Consumers {
		if c.Handler == nil {
			r.About(c.Name, "").Error(errElsewhere)
		}
		for _, topic := range c.Topics {
			if !topology.Publishes(topic) {
				r.About(c.Name, topic).Problem("other services' events cannot arrive",
					"use a broker")
			}
		}
	}
	return r.Result()
}

// Publisher implements transport.Transport.
func (t *Transport) Publisher(
	ctx context.Context, topology transport.Topology,
) (outbox.Publisher, error) {
	var handlers []inbox.Handler
	for _, c := range topology.Consumers {
		if c.Handler == nil {
			return nil, fmt.Errorf("outboxlocal: consumer %s: %w", c.Name, errElsewhere)
		}
		handlers = append(handlers, c.Handler)
	}
	config := t.config.Publisher
	config.Logger = cmp.Or(config.Logger, topology.Logger)
	p := NewPublisher(config, handlers...)
	for i, c := range topology.Consumers {
		p.handlers[i].gate = t.gateOf(c)
	}
	p.roster = presence.NewRoster("", handlers)
	p.roster.LogTo(p.log)
	p.roster.DelayReadiness(ctx)
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() { p.roster.Run(ctx) })
	t.opened.Add(func() { stop(); running.Wait() })
	return p, nil
}

// gateOf returns a consumer's gate. The publisher and the subscriber share it, so that a pause is
// reported only once the relay's calls of the handler have returned.
func (t *Transport) gateOf(c transport.Consumer) *pausing.Gate {
	named, ok := c.Handler.(consumer)
	if !ok {
		return nil
	}
	gate, _ := t.gates.LoadOrStore(named.Consumer(), pausing.New(c.Handler))
	return gate.(*pausing.Gate)
}

// Subscriber implements transport.Transport. The relay delivers the events, so the subscriber only
// runs the inbox's upkeep and replays, while the consumer is not paused.
func (t *Transport) Subscriber(
	_ context.Context, _ transport.Topology, c transport.Consumer, config subscribe.Config,
) (transport.Subscriber, error) {
	m := &maintainer{gate: t.gateOf(c)}
	s, err := subscribe.New(nil, c.Handler, config)
	if h, ok := c.Handler.(inbox.Maintained); ok && err != nil {
		// A retention may be too short only for the delays of a broker's redeliveries.
		delay := h.Config().Retention / 2
		config.MinRetryDelay, config.MaxRetryDelay = min(delay, time.Second), delay
		s, err = subscribe.New(nil, c.Handler, config)
	}
	if err == nil {
		m.maintain = s.Maintain
	} else { // this transport accepts settings that a subscriber refuses
		m.maintain = func(ctx context.Context) { inbox.Maintain(ctx, config.Logger, c.Handler) }
	}
	return m, nil
}

type maintainer struct {
	maintain func(context.Context)
	gate     *pausing.Gate
	joined   broker.Signal
}

func (m *maintainer) Joined() <-chan struct{}            { return m.joined.Done() }
func (m *maintainer) Lag(context.Context) (int64, error) { return 0, errors.ErrUnsupported }

// Pushed implements broker.Pushed.
func (*maintainer) Pushed() {}

// CanPause implements broker.SelfPausing.
func (m *maintainer) CanPause() bool { return m.gate != nil }

// Stopped implements broker.SelfPausing.
func (m *maintainer) Stopped() bool { return m.gate.Stopped() }

func (m *maintainer) Run(ctx context.Context) error {
	m.joined.Fire()
	m.gate.Run(ctx, m.maintain)
	return nil
}

// CheckCodecs implements transport.Transport. Payloads stay JSON, so no codec is needed.
func (*Transport) CheckCodecs(transport.Topology) error { return nil }
