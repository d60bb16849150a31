package transporttest

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// Publisher has the optional methods that the publishers of Kafka, RabbitMQ and SQS all have.
type Publisher interface {
	outbox.BatchPublisher
	outbox.SizeLimiter
	outbox.DurabilityChecker
	CheckTopic(ctx context.Context, topic string) error
}

// ClosingPublisher is a Publisher with connections of its own, as on Kafka and RabbitMQ.
type ClosingPublisher interface {
	Publisher
	Close()
}

// Subscriber has the optional methods that the subscribers of Kafka, RabbitMQ and SQS all have.
type Subscriber interface {
	transport.Subscriber
	Stats() subscribe.Stats
	HeldBytes() int64
}

// QueueSubscriber is a Subscriber that can check whether its queue keeps the order of keys, as on
// RabbitMQ and SQS.
type QueueSubscriber interface {
	Subscriber
	CheckOrder(ctx context.Context) error
}

// OpenPublisher returns the publisher of a service that has no codec and no consumers.
func OpenPublisher(over transport.Transport) (Publisher, error) {
	p, err := over.Publisher(context.Background(), transport.Topology{})
	if err != nil {
		return nil, err
	}
	return p.(Publisher), nil
}

// OpenClosingPublisher is OpenPublisher for a transport whose publishers have connections. Closing
// the publisher leaves nothing of the transport open.
func OpenClosingPublisher(over transport.Transport) (ClosingPublisher, error) {
	p, err := OpenPublisher(over)
	if err != nil {
		return nil, err
	}
	return p.(ClosingPublisher), nil
}

// Group is a consumer group or a queue, with the topics that it receives. Its methods treat it as
// the only consumer of a service that also publishes those topics. The consumer has the same name.
type Group struct {
	Name   string
	Topics []string
}

func (g Group) topology(h inbox.Handler) transport.Topology {
	consumer := transport.Consumer{Name: g.Name, Group: g.Name, Topics: g.Topics, Handler: h}
	return transport.Topology{Topics: g.Topics, Consumers: []transport.Consumer{consumer}}
}

// Ensure creates the group and its topics.
func (g Group) Ensure(ctx context.Context, over transport.Transport) error {
	// Without a handler, the consumer would run elsewhere, and unsafe settings would be accepted.
	return over.Ensure(ctx, g.topology(new(Service)))
}

// Subscribe returns a subscriber for the group. It creates nothing at the broker.
func (g Group) Subscribe(
	over transport.Transport, h inbox.Handler, config subscribe.Config,
) (Subscriber, error) {
	topology := g.topology(h)
	s, err := over.Subscriber(context.Background(), topology, topology.Consumers[0], config)
	if err != nil {
		return nil, err
	}
	return s.(Subscriber), nil
}

// SubscribeToQueue is Subscribe for a transport whose groups are queues.
func (g Group) SubscribeToQueue(
	over transport.Transport, h inbox.Handler, config subscribe.Config,
) (QueueSubscriber, error) {
	s, err := g.Subscribe(over, h, config)
	if err != nil {
		return nil, err
	}
	return s.(QueueSubscriber), nil
}

// EnsureTopics creates the topics of a service that has no consumers.
func EnsureTopics(ctx context.Context, over transport.Transport, topics ...string) error {
	return over.Ensure(ctx, transport.Topology{Topics: topics})
}

// CheckTopics returns the problems that Check finds for a service that has no consumers, joined in
// one error. It leaves out warnings.
func CheckTopics(ctx context.Context, over transport.Transport, topics ...string) error {
	findings, err := over.Check(ctx, transport.Topology{Topics: topics})
	for _, f := range findings {
		if f.Severity == transport.Problem {
			err = errors.Join(err, errors.New(f.String()))
		}
	}
	return err
}
