package outboxrabbitmq

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const acceptVariable = "OUTBOXGEN_RABBITMQ_ACCEPT_LOSS"

var _ outbox.DurabilityChecker = (*publisher)(nil)

// CheckDurability implements outbox.DurabilityChecker. It reports an exchange that is not durable.
// With Server.ManagementURL, it also reports one whose queues are all transient, and an alternate
// exchange that absorbs its events.
func (p *publisher) CheckDurability(ctx context.Context, topic string) ([]string, error) {
	if p.config.AcceptLoss {
		return nil, nil
	}
	if e, err := p.server.exchange(ctx, topic); err == nil {
		return p.server.losses(ctx, e), nil
	}
	return p.checkExchange(ctx, topic)
}

var transientExchange = "its exchange is not durable, so a restart removes its bindings: " +
	broker.OrAccept("replace it with a durable exchange", acceptVariable)

// checkExchange declares an existing exchange, which is the only way to read its settings in AMQP.
// It does that until the exchange has passed once, because the server logs each refusal.
func (p *publisher) checkExchange(ctx context.Context, topic string) (risks []string, _ error) {
	if _, hasPassed := p.passed.Load(topic); hasPassed || validateNames(topic) != nil {
		return nil, nil
	}
	err := p.server.with(ctx, func(c *connection) error {
		if err := c.findExchange(topic); err != nil {
			return err
		}
		return c.declareExchange(topic)
	})

	switch {
	case errors.Is(err, outbox.ErrUnreachable), errors.Is(err, broker.ErrCredentials):
		return nil, err
	case isTransient(err):
		return []string{transientExchange}, nil
	case !isMissing(err):
		p.passed.Store(topic, true)
	}
	return nil, nil
}

// isTransient reports whether declareExchange has found an exchange that is not durable.
func isTransient(err error) bool {
	return err != nil && strings.Contains(err.Error(), "arg 'durable'")
}

// losses lists the settings with which an exchange loses events, each with its remedy.
func (s Server) losses(ctx context.Context, e exchange) (all []string) {
	if !e.Durable {
		all = append(all, transientExchange)
	}
	if s.hasOnlyTransientQueues(ctx, e) {
		all = append(all, errTransientQueues.Error())
	}
	if err := s.checkAlternate(ctx, e); err != nil && !errors.As(err, new(warning)) {
		all = append(all, broker.OrAccept(err.Error(), acceptVariable))
	}
	return all
}

var errTransientQueues = errors.New("none of its queues is durable, so a restart loses events; " +
	broker.OrAccept("bind a quorum queue", acceptVariable))

// hasOnlyTransientQueues ignores a transient queue beside durable ones. Such a queue is usually a
// tool's, and must not stop the topic.
func (s Server) hasOnlyTransientQueues(ctx context.Context, e exchange) bool {
	mayKeep := func(b exchangeBinding) bool {
		if b.isIndirect() {
			return true
		}
		q, err := s.queue(ctx, b.Destination)
		return err != nil || q.Durable
	}
	return len(e.bindings) > 0 && !slices.ContainsFunc(e.bindings, mayKeep)
}
