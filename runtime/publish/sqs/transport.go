package outboxsqs

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// TransportConfig configures a Transport. A zero field selects its default.
type TransportConfig struct {
	// Publisher configures the publisher.
	Publisher PublisherConfig
	// Subscriber configures every subscriber.
	Subscriber SubscriberConfig
	// Queues replaces the queues of some consumers, by consumer name. A value is a name that ends
	// in .fifo, or an existing queue's URL. A standard queue carries only external, keyless events.
	Queues map[string]string
	// AcceptLoss lets the relay publish to a topic although SNS discards the events of one of its
	// queues. Check still reports that queue.
	AcceptLoss bool
}

// Transport connects a service to SNS and SQS. A consumer's queue is the [Name] of its
// transport.Topology.Group. Without SNS, each consumer must have one topic to itself, and reads
// that topic's queue.
type Transport struct {
	transport.Base
	account func() (Account, error)
	config  TransportConfig
	env     transport.Env
}

// NewTransport returns a transport. It sends no request.
func NewTransport(account Account, config TransportConfig) *Transport {
	return &Transport{
		account: func() (Account, error) { return account, account.validate() }, config: config,
	}
}

// Variables implements transport.Transport.
func (t *Transport) Variables() []string { return t.env.Names() }

// Ensure implements transport.Transport.
func (t *Transport) Ensure(ctx context.Context, topology transport.Topology) error {
	account, err := t.account()
	if err != nil {
		return err
	}
	ctx = broker.IgnoreAdvice(ctx)
	for _, c := range topology.Consumers {
		queue, err := t.queueOf(account, topology, c)
		if err != nil {
			return err
		}
		if c.Handler == nil {
			if _, err := account.findQueue(ctx, queue.Name); isDenied(err) {
				continue // Check reports it
			}
		}
		if err := account.ensureQueue(ctx, queue, c.Handler == nil); err != nil {
			return setupError("queue "+queue.Name, err)
		}
	}
	for _, topic := range topology.Topics {
		if _, err := account.ensureTarget(ctx, topic); err != nil {
			return setupError("topic "+topic, err)
		}
	}
	return nil
}

func (t *Transport) queueOf(
	a Account, topology transport.Topology, c transport.Consumer,
) (q queueConfig, err error) {
	for name := range t.config.Queues {
		isNamed := func(c transport.Consumer) bool { return c.Name == name }
		if !slices.ContainsFunc(topology.Consumers, isNamed) {
			return q, setupError("consumer "+name,
				refusalf("it has a queue, but is not in the catalogue; correct its name"))
		}
	}
	q = queueConfig{Name: Name(topology.Group(c)), Topics: c.AllTopics()}
	q = withExternal(q, c.Handler)
	if c.Handler == nil { // its formats are unknown, and every subscriber can read an envelope
		q.External = slices.DeleteFunc(c.AllTopics(), topology.Publishes)
	}
	if name := t.config.Queues[c.Name]; name != "" || a.SNS != nil {
		q.Name = cmp.Or(name, q.Name)
		return q, nil
	}
	competes := func(other transport.Consumer) bool {
		return other.Name != c.Name && slices.Contains(other.AllTopics(), q.Topics[0])
	}
	if len(q.Topics) != 1 || slices.ContainsFunc(topology.Consumers, competes) {
		err = refusalf("it does not have exactly one topic to itself; set Account.SNS")
	} else {
		q.Name, err = a.destination(q.Topics[0])
	}
	return q, setupError("consumer "+c.Name, err)
}

// Publisher implements transport.Transport.
func (t *Transport) Publisher(
	_ context.Context, topology transport.Topology,
) (outbox.Publisher, error) {
	account, err := t.account()
	if err != nil {
		return nil, err
	}
	config := t.config.Publisher
	config.AcceptLoss = config.AcceptLoss || t.config.AcceptLoss
	p, err := newPublisher(account, config)
	if err != nil {
		return nil, err
	}

	for _, c := range topology.Consumers {
		if queue, err := t.queueOf(account, topology, c); err == nil { // Ensure reports an error
			p.ownQueues = append(p.ownQueues, queue.Name)
		}
	}
	return p, nil
}

// Subscriber implements transport.Transport.
func (t *Transport) Subscriber(
	_ context.Context, topology transport.Topology, c transport.Consumer, shared subscribe.Config,
) (transport.Subscriber, error) {
	account, err := t.account()
	if err != nil {
		return nil, err
	}
	config := t.config.Subscriber
	config.shared = shared
	if config.queue, err = t.queueOf(account, topology, c); err != nil {
		return nil, err
	}
	s, err := newSubscriber(account, c.Handler, config)
	if err != nil {
		return nil, err
	}
	return approximateSubscriber{s}, nil
}

// approximateSubscriber tells package service that one lag of zero does not prove an empty queue.
type approximateSubscriber struct{ *subscriber }

// LagDelay returns the time that SQS's counts of messages may take to become consistent.
func (approximateSubscriber) LagDelay() time.Duration { return time.Minute }
