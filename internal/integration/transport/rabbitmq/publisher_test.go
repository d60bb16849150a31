//go:build unix && servers

package rabbitmq_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/rabbitmqenv"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxrabbitmq "github.com/outboxgen/outboxgen/runtime/publish/rabbitmq"
)

func testKill(w *world) {
	before, after := events(300, "k"), event("k", "after")
	w.must(w.node.SyncTopology(w.Context()))
	w.publish(before...)
	w.node.Kill()
	r := w.consume()
	w.expectError(w.publisher.Publish(w.Context(), after), outbox.ErrUnreachable, "")
	w.expectError(w.ensureQueue(w.queue), outbox.ErrUnreachable, "")
	w.must(w.node.Restart(w.Context()))
	w.publishAfterOutage(after)
	w.expect(r, append(before, after)...)
}

// large returns more data than the sockets can buffer.
func large() []*outbox.Message {
	return slices.Repeat([]*outbox.Message{event("k", strings.Repeat("x", 500_000))}, 40)
}

func testAlarm(w *world) {
	before := event("k", "before")
	w.publish(before)
	w.must(w.node.SetAlarm(w.Context(), true))
	eventually.True(w, "the alarm is reported", func() bool {
		err := errors.Join(w.publisher.PublishBatch(w.Context(), large())...)
		return errors.Is(err, outbox.ErrUnreachable) && strings.Contains(err.Error(), "alarm")
	})
	w.expect(w.consume(), before)
	eventually.True(w, "the queue is drained", func() bool {
		n, err := w.node.Messages(w.Context(), w.vhost, w.queue.Name)
		w.must(err)
		return n == 0
	})
	w.must(w.node.SetAlarm(w.Context(), false))
	w.publishAfterOutage(event("k", "after"))
}

func testUnroutable(w *world) {
	batch := events(600, "k")
	for _, m := range batch {
		m.Topic = "other"
	}
	expectPending := func(text string) {
		for _, err := range w.publisher.PublishBatch(w.Context(), batch) {
			w.expectError(err, outbox.ErrUnreachable, text)
		}
		w.publish(event("k", "another topic"))
	}
	expectPending("no exchange")
	w.must(w.ensureTopic("other"))
	expectPending("no queue is bound")
	w.queue = queue{Name: "late", Topics: []string{"other"}}
	w.must(w.ensureQueue(w.queue))
	w.publish(batch...)
	w.expect(w.consume(), batch...)

	// A topic exchange can return part of a batch.
	ch := w.channel()
	w.must(ch.ExchangeDeclare("selective", "topic", true, false, false, false, nil))
	w.must(ch.QueueBind("late", "thing.*", "selective", false, nil))
	w.must(w.ensureTopic("selective"))
	batch[0].Topic, batch[1].Topic, batch[0].Type = "selective", "selective", "stray.happened"
	errs := w.publisher.PublishBatch(w.Context(), batch[:2])
	w.expectError(errs[0], outbox.ErrUnreachable, "no queue is bound")
	w.must(errs[1])
}

func testFullQueue(w *world) {
	w.queue.Name, w.queue.Arguments = "small", amqp.Table{"x-max-length": 5}
	w.must(w.ensureQueue(w.queue))
	var sent []*outbox.Message
	var err error
	for err == nil && len(sent) < 1000 {
		sent = append(sent, event("k", "{}"))
		err = w.publisher.Publish(w.Context(), sent[len(sent)-1])
	}
	w.expectError(err, outbox.ErrUnreachable, "full")
	r := w.consume()
	w.publishAfterOutage(sent[len(sent)-1])
	w.expect(r, sent...)
}

func testRefusedMessage(w *world) {
	batch := events(30, "k")
	batch[3].Headers = map[string]string{"CC": "someone"}
	batch[5].Headers = map[string]string{strings.Repeat("h", 256): ""}
	batch[7].OnlyFor = strings.Repeat("c", 250) // valid, but too long for a message id
	batch[9].Payload = make([]byte, rabbitmqenv.MaxMessageBytes+1)
	batch[20].Payload = batch[9].Payload
	refused := map[int]string{3: "CC", 5: "255 bytes", 9: "message size", 20: "message size"}
	var accepted []*outbox.Message
	for i, err := range w.publisher.PublishBatch(w.Context(), batch) {
		if refused[i] != "" {
			w.expectError(err, outbox.ErrPermanent, refused[i])
			continue
		}
		w.must(err)
		accepted = append(accepted, batch[i])
	}
	w.expect(w.consume(), accepted...)
}

func testSilentConnection(w *world) {
	w.server.URLs[0] += "?heartbeat=1"
	w.publisher = w.newPublisher(w.server)
	w.publishAfterOutage(event("k", "before"))
	w.proxy.Silence()
	ctx, cancel := context.WithTimeout(w.Context(), 50*time.Millisecond)
	defer cancel()
	if err := w.publisher.Publish(ctx, event("k", "lost")); !errors.Is(err, outbox.ErrUnreachable) {
		w.expectError(err, context.DeadlineExceeded, "")
	}
	w.publishAfterOutage(event("k", "after"))
	w.publisher.Close()
	w.expectError(w.publisher.Publish(w.Context(), event("k", "")), outbox.ErrPublisherClosed, "")
}

func testPasswords(w *world) {
	check := func(err, kind error, text string) {
		w.Helper()
		if w.expectError(err, kind, text); strings.Contains(err.Error(), "hunter") {
			w.Errorf("the error contains the password: %v", err)
		}
	}
	with := func(password string) outboxrabbitmq.Server {
		return outboxrabbitmq.Server{
			URLs: []string{strings.Replace(w.server.URLs[0], rabbitmqenv.Password, password, 1)},
		}
	}
	for _, password := range []string{"hunter%zz", "hunter/2", "1/hunter", "1#hunter", "hunter 2"} {
		_, err := openPublisher(with(password))
		check(err, nil, "percent-encode")
	}
	check(w.newPublisher(with("hunter2")).Publish(w.Context(), event("k", "")),
		outbox.ErrUnreachable, "password")
	w.server.ManagementURL = strings.Replace(w.server.ManagementURL, "//", "//u:hunter2@", 1)
	check(w.newPublisher(w.server).CheckTopic(w.Context(), topic), nil, "401")
}

// testRestrictedUser has no configure permission, and one of its two nodes is down.
func testRestrictedUser(w *world) {
	w.must(w.ensureTopic("forbidden"))
	w.put("users/"+w.vhost, `{"password": "rotated", "tags": ""}`)
	w.put("permissions/"+w.vhost+"/"+w.vhost, `{"configure": "", "write": "^things", "read": ".*"}`)
	w.server.URLs = append(w.server.URLs, w.at(tcpproxy.New(w.T, "").Address()).URLs...)
	w.server.Configure = func(c *amqp.Config) {
		c.SASL = []amqp.Authentication{&amqp.PlainAuth{Username: w.vhost, Password: "rotated"}}
	}
	w.publisher = w.newPublisher(w.server)
	w.must(w.ensureTopic(topic))
	m := event("k", "")
	w.publish(m)
	w.expect(w.consume(), m)
	m.Topic = "forbidden"
	w.expectError(w.publisher.Publish(w.Context(), m), outbox.ErrUnreachable, "ACCESS_REFUSED")
}
