package outboxrabbitmq

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
)

// noDeliveryLimit is the only x-delivery-limit that is safe on all versions. RabbitMQ 4 defaults to
// 20. Version 3 drops a message on its first return with -1, and reorders without a limit.
const noDeliveryLimit = math.MaxInt32

// queueConfig describes a consumer's queue.
type queueConfig struct {
	Name      string     // which the consumer's replicas share
	Topics    []string   // the exchanges to which the queue is bound
	Arguments amqp.Table // as in TransportConfig
}

func argumentsOf(q queueConfig) amqp.Table {
	arguments := amqp.Table{
		"x-queue-type": "quorum", "x-single-active-consumer": true,
		"x-overflow": "reject-publish", "x-delivery-limit": int32(noDeliveryLimit),
	}
	maps.Copy(arguments, q.Arguments)
	return arguments
}

func validateQueue(q queueConfig) error {
	if err := validateNames(append([]string{q.Name}, q.Topics...)...); err != nil {
		return err
	}
	problems := settingProblems(argumentsOf(q), "x-")
	if err := q.Arguments.Validate(); err != nil {
		problems = append(problems, err.Error())
	}
	if len(problems) > 0 {
		return fmt.Errorf("outboxrabbitmq: queue %s: %s", q.Name, strings.Join(problems, "; "))
	}
	return nil
}

func validateNames(names ...string) error {
	for _, name := range names {
		if name == "" || len(name) > maxName {
			return fmt.Errorf("outboxrabbitmq: the queue or topic name %.40q must have 1 to %d "+
				"bytes", name, maxName)
		}
	}
	return nil
}

// ensureQueue creates a queue, its topics and its bindings if they are missing, apart from the
// exchanges of foreign topics. It never changes an existing queue or removes a binding. It fails if
// events cannot reach the queue, or if the queue has other arguments that the management API does
// not show to be safe. If the queue is read elsewhere, its arguments are only advice.
//
// A queue receives only the events that are published after it was bound.
func (c *connection) ensureQueue(
	ctx context.Context, queue queueConfig, foreign []string, elsewhere bool,
) error {
	err := c.declareQueue(ctx, queue)
	if hasCode(err, amqp.AccessRefused) || elsewhere && hasCode(err, amqp.PreconditionFailed) {
		if _, finding := c.findQueue(queue.Name); !isMissing(finding) {
			err = broker.Advise(ctx, err)
		}
	}
	for _, topic := range queue.Topics {
		if err == nil && !slices.Contains(foreign, topic) {
			err = c.ensureExchange(ctx, topic)
		}
	}
	if err == nil {
		_, err = c.bindExisting(ctx, queue, queue.Topics)
	}
	return err
}

// ensureExchange creates a durable fanout exchange if the topic has none. It never changes an
// existing exchange, and treats its settings as advice.
func (c *connection) ensureExchange(ctx context.Context, name string) error {
	err := c.declareExchange(ctx, name)
	if hasCode(err, amqp.PreconditionFailed) {
		return broker.Advise(ctx, err)
	}
	return err
}

// declareExchange accepts an existing exchange unchecked if the user may not configure it.
func (c *connection) declareExchange(ctx context.Context, name string) error {
	kind, isDurable := amqp.ExchangeFanout, true
	declare := func(ch *amqp.Channel) error {
		return ch.ExchangeDeclare(name, kind, isDurable, false, false, false, nil)
	}
	err := c.try(declare)
	if hasCode(err, amqp.PreconditionFailed) && strings.Contains(err.Error(), "is 'topic'") {
		kind = amqp.ExchangeTopic
		err = c.try(declare)
	}

	if isTransient(err) {
		isKept, failure := c.keepsTransientExchanges(ctx)
		if failure != nil {
			return failure
		}
		if isKept { // the server reports only the first difference
			isDurable = false
			err = c.try(declare)
		}
	}

	if err == nil || strings.Contains(err.Error(), "arg 'alternate-exchange'") || // compared last
		hasCode(err, amqp.AccessRefused) && !isMissing(c.findExchange(name)) {
		return nil
	}
	return fmt.Errorf("declare %s as a durable fanout or topic exchange: %w", name, err)
}

func (c *connection) findExchange(name string) error {
	return c.try(func(ch *amqp.Channel) error {
		return ch.ExchangeDeclarePassive(name, amqp.ExchangeFanout, true, false, false, false, nil)
	})
}

// declareQueue creates a queue or compares its arguments, which AMQP offers no other way to read.
func (c *connection) declareQueue(ctx context.Context, q queueConfig) error {
	return c.explainDeclaration(ctx, q, c.declare(q.Name, argumentsOf(q)))
}

func (c *connection) declare(queue string, arguments amqp.Table) error {
	return c.try(func(ch *amqp.Channel) error {
		_, err := ch.QueueDeclare(queue, true, false, false, false, arguments)
		return err
	})
}

// explainDeclaration describes the error of a declaration. It accepts other arguments if the
// management API shows that they are safe.
func (c *connection) explainDeclaration(ctx context.Context, q queueConfig, err error) error {
	switch {
	case hasCode(err, amqp.PreconditionFailed):
		if found, err := c.server.queue(ctx, q.Name); err == nil && found.problems() == nil {
			return nil
		}
		return fmt.Errorf("queue %s has other arguments, and may lose or reorder events; use a "+
			"new queue, or list harmless ones in TransportConfig.Arguments: %w", q.Name, err)
	case err != nil:
		return fmt.Errorf("declare queue %s: %w", q.Name, err)
	}
	return nil
}

func (c *connection) findQueue(name string) (q amqp.Queue, err error) {
	err = c.try(func(ch *amqp.Channel) error {
		q, err = ch.QueueDeclarePassive(name, true, false, false, false, nil)
		return err
	})
	return q, err
}

// guardArgument keeps a declaration from creating a queue, if its value is invalid. It applies only
// to streams, so for an existing quorum queue the server either ignores it or compares it after
// the arguments that matter.
const guardArgument = "x-initial-cluster-size"

// checkQueue returns an error if the queue is missing or has other arguments. It never creates the
// queue, even if somebody deletes it during the check. A new queue would have no bindings, so its
// subscriber would silently receive nothing.
func (c *connection) checkQueue(ctx context.Context, q queueConfig) error {
	if _, err := c.findQueue(q.Name); err != nil {
		return err
	}
	arguments := argumentsOf(q)
	arguments[guardArgument] = "outboxgen is comparing the arguments"
	err := c.declare(q.Name, arguments)
	switch text := fmt.Sprint(err); {
	case strings.Contains(text, "inequivalent arg '"+guardArgument):
		return nil
	case strings.Contains(text, "invalid arg '"+guardArgument):
		_, err := c.findQueue(q.Name)
		return cmp.Or(err, fmt.Errorf("queue %s was replaced while it was checked", q.Name))
	}
	return c.explainDeclaration(ctx, q, err)
}
