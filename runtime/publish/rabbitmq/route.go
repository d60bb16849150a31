package outboxrabbitmq

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
)

// errNoRoute is wrapped by the errors of a queue that its topic's events do not reach.
var errNoRoute = errors.New("events do not reach the queue")

// bindExisting binds a queue to the topics whose exchanges exist, and returns the others.
func (c *connection) bindExisting(
	ctx context.Context, queue queueConfig, topics []string,
) (missing []string, err error) {
	for _, topic := range topics {
		if isMissing(c.findExchange(topic)) {
			missing = append(missing, topic)
		} else if err := c.bind(ctx, queue.Name, topic); err != nil {
			return nil, err
		}
	}
	return missing, nil
}

// bind fails if the topic's events are known not to reach the queue. A user who may not bind it
// relies on an administrator's binding.
func (c *connection) bind(ctx context.Context, queue, topic string) error {
	err := c.try(func(ch *amqp.Channel) error {
		return ch.QueueBind(queue, "#", topic, false, nil)
	})
	if err != nil {
		err = fmt.Errorf("bind queue %s to %s: %w", queue, topic, err)
		if !hasCode(err, amqp.AccessRefused) {
			return err
		}
	}
	if route := c.checkRoute(ctx, queue, topic); errors.Is(route, errNoRoute) {
		return route
	}
	return broker.Advise(ctx, err)
}

// checkRoute returns an error unless a binding passes the topic's events to the queue. Without the
// management API it checks only the exchange's type, and only if the user may configure it.
func (c *connection) checkRoute(ctx context.Context, queue, topic string) error {
	noRoute := func(reason string) error {
		return fmt.Errorf("%w %s from %s, because %s", errNoRoute, queue, topic, reason)
	}
	const byKey = "the binding # needs a fanout or topic exchange; bind the queue by routing key"
	if isMissing(c.findExchange(topic)) {
		return noRoute("the exchange does not exist; have its owner create it")
	}
	e, err := c.server.exchange(ctx, topic)
	if err != nil {
		if strings.Contains(fmt.Sprint(c.declareExchange(ctx, topic)), "arg 'type'") {
			return noRoute(byKey + ", and set the management URL")
		}
		if errors.Is(err, errNoManagement) {
			return nil
		}
		return err
	}
	var keys []string
	for _, b := range e.bindings {
		if b.Type == "queue" && b.Destination == queue {
			keys = append(keys, b.Key)
		}
	}
	switch {
	case len(keys) == 0 && !slices.ContainsFunc(e.bindings, exchangeBinding.isIndirect):
		return noRoute("it is not bound; bind it with the routing key #")
	case e.Type == amqp.ExchangeDirect && slices.Equal(keys, []string{"#"}):
		return noRoute(byKey)
	case e.Type == amqp.ExchangeFanout && len(keys) > 0,
		e.Type == amqp.ExchangeTopic && slices.Contains(keys, "#"):
		return nil
	}
	return warning(fmt.Sprintf("queue %s receives only the events of %s that match its bindings; "+
		"check that they cover the consumer's events", queue, topic))
}

// checkAlternate reports an alternate exchange, which makes the server confirm unroutable events.
func (s Server) checkAlternate(ctx context.Context, e exchange) error {
	switch alternate, err := s.findAlternate(ctx, e); {
	case isUndisclosed(err):
		return warning(fmt.Sprintf("the policy %q may pass unroutable events to an alternate "+
			"exchange; give the user the policymaker tag to check it", e.Policy))
	case alternate != nil:
		return alternateError(alternate)
	default:
		return err
	}
}

// findAlternate returns the name of an alternate exchange that would get the events, or nil.
func (s Server) findAlternate(ctx context.Context, e exchange) (any, error) {
	const key = "alternate-exchange"
	if slices.ContainsFunc(e.bindings, func(b exchangeBinding) bool {
		return e.Type == amqp.ExchangeFanout || e.Type == amqp.ExchangeTopic && b.Key == "#"
	}) {
		return nil, nil
	}
	if e.Arguments[key] != nil || e.Policy == "" {
		return e.Arguments[key], nil
	}

	var policy struct{ Definition map[string]any }
	err := s.get(ctx, "policies", e.Policy, "", &policy)
	return policy.Definition[key], err
}

func alternateError(alternate any) error {
	return fmt.Errorf("outboxrabbitmq: events that reach no queue go to the alternate exchange "+
		"%q and count as published; bind the consumers' queues, or remove it", alternate)
}
