package transport

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// NewRouter returns a transport that connects a service to several brokers. Each topic in byTopic
// is created, checked, published and consumed with its own transport, and any other topic with
// others. If others is nil, byTopic must list every topic.
//
// All topics of one consumer must have the same transport, because no order holds between two
// brokers. A router cannot include Debezium. A service that breaks these rules does not start.
// Closing the router closes its transports.
//
// A service starts each transport by itself. If one fails, the others continue, and the service
// logs the error, is not ready, and starts that transport again.
func NewRouter(byTopic map[string]Transport, others Transport) Transport {
	r := &router{byTopic: map[string]*route{}}
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		to := r.add(byTopic[topic])
		r.byTopic[topic] = to
		if to != nil {
			to.listed = append(to.listed, topic)
		}
	}
	r.others = r.add(others)
	return r
}

type router struct {
	Base
	routes  []*route // one for each transport
	byTopic map[string]*route
	others  *route
}

// route gives a transport an identity, since its own type may not be comparable.
type route struct {
	Transport
	listed []string // its topics in byTopic
}

// Check implements Transport. It also warns of listed topics that the service does not have,
// because the events of a misspelt topic would go to the wrong broker.
func (to *route) Check(ctx context.Context, t Topology) (all []Finding, _ error) {
	for _, topic := range to.listed {
		if !slices.Contains(t.AllTopics(), topic) {
			all = append(all, Finding{
				Severity: Warning, Topic: topic,
				Message: "the router lists it, but the service neither publishes nor consumes it",
				Fix:     "check its spelling",
			})
		}
	}

	found, err := to.Transport.Check(ctx, t)
	return append(all, found...), err
}

var _ broker.Routing = (*router)(nil)

// add returns a transport's route, which it creates if necessary. A nil transport has none.
func (r *router) add(t Transport) *route {
	if t == nil {
		return nil
	}
	for _, known := range r.routes {
		if reflect.ValueOf(t).Comparable() && known.Transport == t {
			return known
		}
	}
	r.routes = append(r.routes, &route{Transport: t})
	return r.routes[len(r.routes)-1]
}

// routeOf returns a topic's route, or nil if it has none.
func (r *router) routeOf(topic string) *route {
	if listed, ok := r.byTopic[topic]; ok {
		return listed
	}
	return r.others
}

func (r *router) routeOfConsumer(c Consumer) *route {
	if topics := c.AllTopics(); len(topics) > 0 {
		return r.routeOf(topics[0])
	}
	return r.others
}

// TransportOf implements broker.Routing.
func (r *router) TransportOf(topic string) any {
	if to := r.routeOf(topic); to != nil {
		return to.Transport
	}
	return nil
}

// narrow returns the part of a topology that belongs to one route.
func (r *router) narrow(t Topology, to *route) Topology {
	isElsewhere := func(topic string) bool { return r.routeOf(topic) != to }
	t.Topics = slices.DeleteFunc(slices.Clone(t.Topics), isElsewhere)
	t.CodecTopics = slices.DeleteFunc(slices.Clone(t.CodecTopics), isElsewhere)
	t.Types = slices.DeleteFunc(slices.Clone(t.Types),
		func(e outbox.PayloadType) bool { return isElsewhere(e.Topic) })
	t.Consumers = slices.DeleteFunc(slices.Clone(t.Consumers),
		func(c Consumer) bool { return r.routeOfConsumer(c) != to })
	return t
}

// validate returns an error unless every topic and every consumer has exactly one transport.
func (r *router) validate(t Topology) error {
	if t.HeartbeatTopic != "" {
		return errors.New("transport: a router cannot be used with Debezium, " +
			"whose connector publishes every topic")
	}
	for _, topic := range t.AllTopics() {
		if r.routeOf(topic) == nil {
			return unrouted(topic)
		}
	}

	for _, c := range t.Consumers {
		topics := c.AllTopics()
		for _, topic := range topics {
			if r.routeOf(topic) != r.routeOfConsumer(c) {
				return fmt.Errorf("transport: consumer %s reads %s and %s, which have different "+
					"transports; give each transport a consumer of its own",
					c.Name, topics[0], topic)
			}
		}
	}
	return nil
}

func unrouted(topic string) error {
	return fmt.Errorf("transport: the router has no transport for the topic %s", topic)
}

// each calls f with every route and its part of the topology. It continues after an error, so that
// one broker's outage does not keep the others from being set up or checked.
func (r *router) each(t Topology, f func(*route, Topology) error) error {
	if err := r.validate(t); err != nil {
		return err
	}

	var temporary, permanent []error
	for _, to := range r.routes {
		if err := f(to, r.narrow(t, to)); errors.Is(err, outbox.ErrUnreachable) {
			temporary = append(temporary, err)
		} else if err != nil {
			permanent = append(permanent, err)
		}
	}
	if len(permanent) > 0 { // joined with an outage, these would be retried for ever
		return errors.Join(permanent...)
	}
	return errors.Join(temporary...)
}

// Ensure implements Transport.
func (r *router) Ensure(ctx context.Context, t Topology) error {
	return r.each(t, func(to *route, part Topology) error { return to.Ensure(ctx, part) })
}

// Check implements Transport.
func (r *router) Check(ctx context.Context, t Topology) (all []Finding, _ error) {
	err := r.each(t, func(to *route, part Topology) error {
		found, err := to.Check(ctx, part)
		all = append(all, found...)
		return err
	})
	return all, err
}

// CheckCodecs implements Transport.
func (r *router) CheckCodecs(t Topology) error {
	return r.each(t, func(to *route, part Topology) error { return to.CheckCodecs(part) })
}

// Publisher implements Transport.
func (r *router) Publisher(ctx context.Context, t Topology) (outbox.Publisher, error) {
	if err := r.validate(t); err != nil {
		return nil, err
	}
	var publishers []outbox.Publisher
	for to, part := range r.Split(t) {
		p, err := to.Publisher(ctx, part)
		if err != nil {
			return nil, err
		}
		publishers = append(publishers, p)
	}
	return r.Join(publishers), nil
}

// Split yields each transport with its part of a topology. A service uses it to start the
// transports separately.
func (r *router) Split(t Topology) iter.Seq2[Transport, Topology] {
	return func(yield func(Transport, Topology) bool) {
		for _, to := range r.routes {
			if !yield(to, r.narrow(t, to)) {
				return
			}
		}
	}
}

// Join returns the router's publisher, given those of its transports in the order of Split.
func (r *router) Join(publishers []outbox.Publisher) outbox.Publisher {
	byRoute := map[*route]outbox.Publisher{}
	for i, to := range r.routes {
		byRoute[to] = publishers[i]
	}

	byTopic := map[string]outbox.Publisher{}
	for topic, to := range r.byTopic {
		byTopic[topic] = byRoute[to]
	}
	return outbox.NewRouter(byTopic, byRoute[r.others])
}

// Subscriber implements Transport.
func (r *router) Subscriber(
	ctx context.Context, t Topology, c Consumer, config subscribe.Config,
) (Subscriber, error) {
	if err := r.validate(t); err != nil {
		return nil, err
	}
	to := r.routeOfConsumer(c)
	if to == nil {
		return nil, fmt.Errorf("transport: the router has no transport for consumer %s", c.Name)
	}
	return to.Subscriber(ctx, r.narrow(t, to), c, config)
}

// Retention implements Transport.
func (r *router) Retention(ctx context.Context, topic string) (time.Duration, error) {
	to := r.routeOf(topic)
	if to == nil {
		return 0, unrouted(topic)
	}
	return to.Retention(ctx, topic)
}

// Variables implements Transport.
func (r *router) Variables() (names []string) {
	for _, to := range r.routes {
		names = append(names, to.Variables()...)
	}
	return sortedSet(names)
}

// Close implements Transport.
func (r *router) Close() (err error) {
	for _, to := range r.routes {
		err = errors.Join(err, to.Close())
	}
	return err
}
