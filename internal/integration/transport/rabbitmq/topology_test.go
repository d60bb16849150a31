//go:build unix && servers

package rabbitmq_test

import (
	"errors"
	"fmt"
	"math"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxrabbitmq "github.com/outboxgen/outboxgen/runtime/publish/rabbitmq"
)

func testUnsafeTopology(w *world) {
	ch := w.channel()
	for i, c := range []struct {
		key   string
		value any // nil omits the argument
	}{
		{"x-delivery-limit", nil}, {"x-delivery-limit", 20}, {"x-delivery-limit", -1},
		{"x-overflow", nil}, {"x-single-active-consumer", nil},
		{"x-message-ttl", 600_000}, {"x-expires", 600_000},
	} {
		arguments := amqp.Table{
			"x-queue-type": "quorum", "x-single-active-consumer": true,
			"x-overflow": "reject-publish", "x-delivery-limit": math.MaxInt32,
		}
		if arguments[c.key] = c.value; c.value == nil {
			delete(arguments, c.key)
		}
		w.queue.Name = fmt.Sprint("unsafe-", i)
		_, err := ch.QueueDeclare(w.queue.Name, true, false, false, false, arguments)
		w.must(err)
		w.expectRefusal(w.ensureQueue(w.queue), c.key)
		w.expectRefusal(w.consume().wait(), c.key)
		unsafe := queue{Name: "new", Arguments: amqp.Table{c.key: c.value}}
		w.expectRefusal(w.ensureQueue(unsafe), c.key)
	}
	w.must(ch.ExchangeDeclare("direct", "direct", true, false, false, false, nil))
	w.must(ch.ExchangeDeclare("temporary", "topic", true, true, false, false, nil))
	for name, want := range map[string]string{"direct": "'type'", "temporary": "auto_delete"} {
		w.expectRefusal(transporttest.CheckTopics(w.Context(), w.transport(), name), want)
		w.expectRefusal(w.publisher.CheckTopic(w.Context(), name), want)
	}
}

// expectRefusal expects an error that fails verify and that a caller would not retry.
func (w *world) expectRefusal(err error, text string) {
	w.Helper()
	if w.expectError(err, nil, text); errors.Is(err, outbox.ErrUnreachable) || isWarning(err) {
		w.Errorf("got an outage or a warning, want a refusal: %v", err)
	}
}

func isWarning(err error) bool {
	w, ok := err.(interface{ Warning() bool })
	return ok && w.Warning()
}

func testVerify(w *world) {
	check := func(topic string) error { return w.publisher.CheckTopic(w.Context(), topic) }
	expectWarning := func(err error, text string) {
		w.Helper()
		if w.expectError(err, nil, text); !isWarning(err) {
			w.Errorf("got a problem, want a warning: %v", err)
		}
	}
	for range 2 { // the first check must not create it
		w.expectRefusal(check("a/b"), "no exchange")
	}
	w.must(w.ensureTopic("a/b"))
	expectWarning(check("a/b"), "no queue is bound")
	ch := w.channel()
	_, err := ch.QueueDeclare("classic", true, false, false, false, nil)
	w.must(errors.Join(err, ch.QueueBind("classic", "", "a/b", false, nil)))
	expectWarning(check("a/b"), "x-queue-type")
	expectWarning(w.newPublisher(outboxrabbitmq.Server{URLs: w.server.URLs}).
		CheckTopic(w.Context(), topic), "ManagementURL")

	r := w.consume()
	eventually.True(w, "the safe topic passes", func() bool { return check(topic) == nil })
	w.must(r.CheckOrder(w.Context()))
	w.put("policies/"+w.vhost+"/lossy", `{"pattern": "witness", "apply-to": "queues", "definition":
		{"delivery-limit": 5, "message-ttl": 600000, "overflow": "drop-head", "expires": 600000}}`)
	eventually.True(w, "the policy is reported", func() bool { return check(topic) != nil })
	for _, want := range []string{"delivery-limit is 5", "message-ttl", "drop-head", "expires"} {
		w.expectRefusal(check(topic), want)
		w.expectRefusal(r.CheckOrder(w.Context()), want)
	}
}
