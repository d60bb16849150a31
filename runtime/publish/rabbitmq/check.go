package outboxrabbitmq

import (
	"cmp"
	"context"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/runtime/broker/report"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// Check implements transport.Transport. It needs Server.ManagementURL to see bindings and policies.
// Its probes of the user's rights appear as channel errors in the server's log.
func (t *Transport) Check(
	ctx context.Context, topology transport.Topology,
) ([]transport.Finding, error) {
	if err := t.validate(topology); err != nil {
		return nil, err
	}
	var r report.Report
	if t.server.ManagementURL == "" {
		r.About("", "").Warning("bindings and policies were not checked",
			"set RABBITMQ_MANAGEMENT_URL or Server.ManagementURL")
	}
	if err := t.server.with(ctx, func(c *connection) error {
		for _, topic := range topology.Topics {
			t.checkTopic(ctx, c, r.About("", topic), topic)
		}
		for _, consumer := range topology.Consumers {
			t.checkConsumer(ctx, c, &r, consumer, t.queue(topology, consumer))
		}
		if c.IsClosed() {
			return amqp.ErrClosed
		}
		return nil
	}); err != nil {
		return nil, err
	}
	return r.Result()
}

func (t *Transport) checkTopic(
	ctx context.Context, c *connection, about report.Subject, topic string,
) {
	if isMissing(c.findExchange(topic)) {
		about.Problem("its exchange does not exist", "create it, or run setup")
		return
	}
	err := c.declareExchange(ctx, topic)
	if !t.config.AcceptLoss || !isTransient(err) {
		about.Error(err)
	}
	if !c.mayWrite(topic) {
		about.Problem("the user may not publish to it", "grant the write permission")
	}
	if c.server.ManagementURL != "" && !t.config.AcceptLoss {
		about.Error(c.server.checkBindings(ctx, topic))
	}
}

func (t *Transport) checkConsumer(
	ctx context.Context, c *connection, r *report.Report, consumer transport.Consumer,
	queue queueConfig,
) {
	about := r.About(consumer.Name, "")
	switch err := c.checkQueue(ctx, queue); {
	case isMissing(err):
		about.Warning("it receives no events until the queue "+queue.Name+" exists",
			"create it, or run setup")
		return
	case !hasCode(err, amqp.AccessRefused):
		about.Error(err)
	}
	if consumer.Handler != nil && !c.mayRead(queue.Name) {
		about.Problem("the user may not read the queue "+queue.Name, "grant the read permission")
	}
	about.Error(t.server.checkOwnQueue(ctx, queue.Name, t.config.MaxHold))
	for _, topic := range queue.Topics {
		r.About(consumer.Name, topic).Error(c.checkRoute(ctx, queue.Name, topic))
	}
}

// mayWrite publishes in a transaction that it rolls back. The server checks the permission at once,
// but routes nothing before a commit.
func (c *connection) mayWrite(exchange string) bool {
	var closed chan *amqp.Error
	_ = c.try(func(ch *amqp.Channel) error {
		if err := ch.Tx(); err != nil {
			return err
		}
		closed = ch.NotifyClose(make(chan *amqp.Error, 1))
		return cmp.Or(ch.Publish(exchange, "", false, false, amqp.Publishing{}), ch.TxRollback())
	})
	if closed == nil {
		return true
	}
	err := <-closed
	return err == nil || !strings.Contains(err.Reason, "access to exchange")
}

// mayRead subscribes with an invalid argument, which the server refuses after checking the
// permission.
func (c *connection) mayRead(queue string) bool {
	return !hasCode(c.try(func(ch *amqp.Channel) error {
		_, err := ch.Consume(queue, "", false, false, false, false,
			amqp.Table{"x-priority": "outboxgen is checking the read permission"})
		return err
	}), amqp.AccessRefused)
}
