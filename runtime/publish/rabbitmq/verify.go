package outboxrabbitmq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
)

// warning is a finding that does not fail the verify command.
type warning string

func (w warning) Error() string { return "outboxrabbitmq: " + string(w) }
func (warning) Warning() bool   { return true }

// CheckTopic returns an error if the topic's exchange is missing or unsafe. With
// Server.ManagementURL it also checks the bound queues and their policies. It creates nothing. An
// error whose method Warning returns true is only advice.
func (p *publisher) CheckTopic(ctx context.Context, topic string) error {
	if err := validateNames(topic); err != nil {
		return err
	}
	if err := p.server.with(ctx, func(c *connection) error {
		if err := c.findExchange(topic); isMissing(err) {
			return fmt.Errorf("%w; create it, or run setup", err)
		} else if err != nil && !isRefusal(err) {
			return err
		}
		return c.declareExchange(ctx, topic)
	}); err != nil {
		return err
	}
	if p.server.ManagementURL == "" {
		return warning("queues and policies were not checked; set Server.ManagementURL")
	}
	return p.server.checkBindings(ctx, topic)
}

// CheckOrder returns an error if the queue could reorder or lose events. It checks policies if
// Server.ManagementURL is set.
func (s *subscriber) CheckOrder(ctx context.Context) error {
	queue := s.config.Queue
	err := s.server.with(ctx, func(c *connection) error {
		for _, topic := range queue.Topics {
			if err := c.checkRoute(ctx, queue.Name, topic); errors.Is(err, errNoRoute) {
				return err
			}
		}
		return c.checkQueue(ctx, queue)
	})
	if hasCode(err, amqp.AccessRefused) && !errors.Is(err, broker.ErrCredentials) {
		err = warning("the queue's arguments were not compared; grant the configure permission")
	}
	if _, ok := err.(warning); ok || err == nil {
		err = cmp.Or(s.server.checkOwnQueue(ctx, queue.Name, s.config.MaxHold), err)
	}
	if _, ok := err.(warning); ok || err == nil {
		return err
	}
	return problem{err}
}

// problem is a finding that fails the verify command.
type problem struct{ error }

func (p problem) Unwrap() error { return p.error }
func (problem) Warning() bool   { return false }

// checkOwnQueue is like checkPolicies for a queue of this service, whose arguments must be safe.
func (s Server) checkOwnQueue(ctx context.Context, name string, maxHold time.Duration) error {
	if s.ManagementURL == "" {
		return nil
	}
	if q, err := s.queue(ctx, name); err == nil && q.problems() != nil {
		return fmt.Errorf("outboxrabbitmq: queue %q: %s; replace the queue", name,
			strings.Join(q.problems(), ", "))
	}
	return s.checkPolicies(ctx, name, maxHold)
}

func (s Server) checkBindings(ctx context.Context, topic string) error {
	e, err := s.exchange(ctx, topic)
	if err != nil {
		return err
	}
	if err := s.checkAlternate(ctx, e); err != nil {
		return err
	}
	if len(e.bindings) == 0 {
		return warning("no queue is bound to the exchange, so its events stay pending")
	}
	if isTransient, err := s.hasOnlyTransientQueues(ctx, e); err != nil {
		return err
	} else if isTransient {
		return errTransientQueues
	}

	var problems []error
	var warnings []string
	for _, b := range e.bindings {
		var err error = warning(fmt.Sprintf("the queues of exchange %q were not checked",
			b.Destination))
		if b.Type == "queue" {
			err = s.checkPolicies(ctx, b.Destination, 0)
		}
		if w, ok := err.(warning); ok {
			warnings = append(warnings, string(w))
		} else if err != nil {
			problems = append(problems, err)
		}
	}
	if len(problems) == 0 && len(warnings) > 0 {
		return warning(strings.Join(warnings, "; "))
	}
	return errors.Join(problems...)
}

// checkPolicies checks a queue's arguments and policies. For a queue that a subscriber would refuse
// it returns only a warning, since another system may accept the loss.
func (s Server) checkPolicies(ctx context.Context, name string, maxHold time.Duration) error {
	queue, err := s.queue(ctx, name)
	if err != nil {
		return err
	}
	if problems := queue.problems(); len(problems) > 0 {
		return warning(fmt.Sprintf("queue %q: %s", name, strings.Join(problems, "; ")))
	}
	if queue.Policy == nil {
		return warning(fmt.Sprintf("the server has not reported the policy of queue %q yet", name))
	}
	policy, _ := queue.Policy.(map[string]any)
	problems := append(settingProblems(policy, ""), timeoutProblems(policy, "", maxHold)...)
	if len(problems) > 0 {
		return fmt.Errorf("outboxrabbitmq: the policy of queue %q: %s", name,
			strings.Join(problems, ", ")+"; change the policy")
	}
	if n := len(queue.Members); 0 < n && n < 3 && s.nodes(ctx) >= 3 {
		return fmt.Errorf("outboxrabbitmq: queue %q is on %d of the cluster's nodes, so it does "+
			"not survive the loss of one; add members with rabbitmq-queues grow", name, n)
	}
	return nil
}

// safeSettings are the keys of arguments and policies that can lose or reorder messages.
var safeSettings = []struct{ key, want, risk string }{
	{"queue-type", "quorum", "a node failure can lose messages"},
	{"single-active-consumer", "true", "replicas can reorder a key"},
	{"overflow", "reject-publish", "a full queue drops its oldest messages"},
	{"delivery-limit", fmt.Sprint(noDeliveryLimit), "returned messages are dropped or reordered"},
	{"delayed-retry-type", "disabled", "newer messages overtake returned ones"},
	{"message-ttl", "none", "unhandled messages expire"},
	{"expires", "none", "an unused queue is deleted with its messages"},
}

func settingProblems(settings map[string]any, prefix string) (problems []string) {
	for _, s := range safeSettings {
		if got, ok := settings[prefix+s.key]; ok && fmt.Sprint(got) != s.want {
			problems = append(problems,
				fmt.Sprintf("%s%s is %v, so %s (want %s)", prefix, s.key, got, s.risk, s.want))
		}
	}
	return problems
}

// timeoutProblems reports a consumer timeout that expires before the subscriber returns its
// messages. RabbitMQ 4.3 then cancels the consumer without closing its channel.
func timeoutProblems(settings map[string]any, prefix string, maxHold time.Duration) []string {
	key := prefix + "consumer-timeout"
	ms, err := strconv.ParseInt(fmt.Sprint(settings[key]), 10, 64)
	if err != nil || ms > maxHold.Milliseconds() {
		return nil
	}
	return []string{fmt.Sprintf("%s is %d ms, so the server takes back held messages; raise it "+
		"above MaxHold (%v) plus HandleTimeout, or lower MaxHold", key, ms, maxHold)}
}
