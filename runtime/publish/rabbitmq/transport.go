package outboxrabbitmq

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/broker/codecs"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// TransportConfig configures a Transport. A zero field selects its default.
type TransportConfig struct {
	// Arguments adds arguments to every queue, such as x-max-length-bytes or
	// x-quorum-initial-group-size. Those that lose or reorder messages are refused.
	Arguments amqp.Table
	// MaxHold is how long a message may stay unacknowledged before the subscriber returns all its
	// messages and reconnects. Keep MaxHold plus the handlers' timeout below the server's
	// consumer_timeout, which is 30 min by default. Defaults to 20 min.
	MaxHold time.Duration
	// AcceptLoss accepts that an exchange or its queues can lose events. No topic is then held, and
	// Check does not examine the queues of other services.
	AcceptLoss bool
	// Publisher configures the publisher.
	Publisher PublisherConfig
}

// Transport connects a service to RabbitMQ. Each consumer has the queue that
// transport.Topology.Group names.
type Transport struct {
	transport.Base
	server Server
	config TransportConfig
	env    transport.Env
	opened broker.Closers
}

// NewTransport returns a transport, which does not connect yet.
func NewTransport(server Server, config TransportConfig) *Transport {
	config.MaxHold = cmp.Or(config.MaxHold, defaultMaxHold)
	return &Transport{server: server, config: config}
}

// Variables implements transport.Transport.
func (t *Transport) Variables() []string { return t.env.Names() }

// Close implements transport.Transport.
func (t *Transport) Close() error { return t.opened.Close() }

// Ensure implements transport.Transport. It leaves the exchange of external events to its owner,
// whose own declaration could otherwise fail. The subscriber binds to it once it exists.
func (t *Transport) Ensure(ctx context.Context, topology transport.Topology) error {
	if err := t.validate(topology); err != nil {
		return err
	}
	ctx = broker.IgnoreAdvice(ctx)
	return t.server.with(ctx, func(c *connection) error {
		for _, topic := range topology.Topics {
			if err := c.ensureExchange(ctx, topic); err != nil {
				return err
			}
		}
		for _, consumer := range topology.Consumers {
			queue, foreign := t.queue(topology, consumer), foreignTopics(topology, consumer)
			if err := c.ensureQueue(ctx, queue, foreign, consumer.Handler == nil); err != nil {
				return err
			}
		}
		return nil
	})
}

func (t *Transport) validate(topology transport.Topology) error {
	err := cmp.Or(t.env.Err(), validateNames(topology.Topics...))
	for _, c := range topology.Consumers {
		err = cmp.Or(err, validateQueue(t.queue(topology, c)))
	}
	return err
}

func (t *Transport) queue(topology transport.Topology, c transport.Consumer) queueConfig {
	return queueConfig{
		Name: topology.Group(c), Topics: c.AllTopics(), Arguments: t.config.Arguments,
	}
}

// foreignTopics returns the consumer's topics that another system may own. Imported topics are not
// among them: their service accepts our exchange, and waiting for it would miss its first events.
func foreignTopics(topology transport.Topology, c transport.Consumer) []string {
	m, known := c.Handler.(inbox.Maintained)
	return slices.DeleteFunc(c.AllTopics(), func(topic string) bool {
		external := func(f inbox.Format) bool { return f.External && f.Topic == topic }
		return topology.Publishes(topic) ||
			known && !slices.ContainsFunc(m.Config().Formats, external)
	})
}

// CheckCodecs implements transport.Transport. It accepts only Protobuf without framing.
func (t *Transport) CheckCodecs(topology transport.Topology) error {
	return codecs.Encoder{Codec: topology.Codec}.Check(topology)
}

// Publisher implements transport.Transport.
func (t *Transport) Publisher(
	_ context.Context, topology transport.Topology,
) (outbox.Publisher, error) {
	config := t.config.Publisher
	config.Codec = cmp.Or(config.Codec, topology.Codec)
	config.AcceptLoss = config.AcceptLoss || t.config.AcceptLoss
	p, err := newPublisher(t.server, config)
	if err = cmp.Or(t.env.Err(), err); err != nil {
		return nil, err
	}
	t.opened.Add(p.Close)
	return p, nil
}

// Subscriber implements transport.Transport.
func (t *Transport) Subscriber(
	_ context.Context, topology transport.Topology, c transport.Consumer, config subscribe.Config,
) (transport.Subscriber, error) {
	s, err := newSubscriber(t.server, c.Handler, subscriberConfig{
		Queue: t.queue(topology, c), MaxHold: t.config.MaxHold, Subscriber: config,
	})
	if err = cmp.Or(t.env.Err(), err); err != nil {
		return nil, err
	}
	return bindingSubscriber{s, slices.DeleteFunc(c.AllTopics(), topology.Publishes)}, nil
}

// bindingSubscriber also binds its queue to other services' exchanges as they appear.
type bindingSubscriber struct {
	*subscriber
	others []string
}

func (s bindingSubscriber) Run(ctx context.Context) error {
	var binding sync.WaitGroup
	defer binding.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	binding.Go(func() { s.bind(broker.IgnoreAdvice(ctx)) })
	return s.subscriber.Run(ctx)
}

func (s bindingSubscriber) bind(ctx context.Context) {
	logged := ""
	for attempt, waiting := 1, s.others; len(waiting) > 0 && ctx.Err() == nil; attempt++ {
		err := s.server.with(ctx, func(c *connection) error {
			missing, err := c.bindExisting(ctx, s.config.Queue, waiting)
			if err == nil {
				waiting = missing
			}
			return err
		})
		if state := fmt.Sprint(waiting, err != nil); len(waiting) > 0 && state != logged {
			logged = state
			s.config.Subscriber.Logger.WarnContext(ctx, "outboxrabbitmq: waiting to bind the "+
				"queue to other services' exchanges", "topics", waiting, "error", err)
		}
		waits.Sleep(ctx, waits.Backoff(attempt, 100*time.Millisecond, 5*time.Second))
	}
}
