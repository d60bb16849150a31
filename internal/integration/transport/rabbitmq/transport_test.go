//go:build unix && servers

package rabbitmq_test

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testenv/certs"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
	outboxrabbitmq "github.com/outboxgen/outboxgen/runtime/publish/rabbitmq"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

func (w *world) transport() transport.Transport {
	return outboxrabbitmq.NewTransport(w.server, outboxrabbitmq.TransportConfig{})
}

func (w *world) service(topic string) *transporttest.Service {
	return transporttest.New(w.T, w.transport(), topic)
}

// restrict switches to a user with these permissions.
func (w *world) restrict(configure, write, read string) {
	w.put("users/"+w.vhost, `{"password": "test", "tags": "management"}`)
	w.put("permissions/"+w.vhost+"/"+w.vhost,
		fmt.Sprintf(`{"configure": %q, "write": %q, "read": %q}`, configure, write, read))
	w.server.URLs = []string{"amqp://" + w.vhost + ":test@" + w.node.Address() + "/" + w.vhost}
}

func (w *world) names() (names []string) {
	for _, kind := range []string{"exchanges/", "queues/"} {
		var all []struct{ Name string }
		text, err := w.node.API(w.Context(), "GET", kind+w.vhost, "")
		w.must(errors.Join(err, json.Unmarshal(text, &all)))
		for _, o := range all {
			if strings.Contains(o.Name, "shop") {
				names = append(names, o.Name)
			}
		}
	}
	return names
}

func testTransportConformance(w *world) {
	conformance.TestTransport(w.T, conformance.TransportHarness{
		Open: w.transport, Names: w.names, Stop: w.disconnect,
		WantNames: []string{"shop.old", "shop.orders", "acme.shop.mail", "acme.shop.stock"},
		Unauthenticated: func(secret string) transport.Transport {
			w.server.URLs = []string{"amqp://nobody:" + secret + "@" + w.node.Address()}
			return w.transport()
		},
	})
}

func testProvisionedTopology(w *world) {
	ch := w.channel()
	w.must(ch.ExchangeDeclare("orders", "topic", true, false, false, false, nil))
	w.must(w.ensureQueue(queue{
		Name: "shop.stock", Arguments: amqp.Table{"x-max-length-bytes": 1 << 30},
	}))
	administrator := w.service("orders")
	w.restrict("", "^orders$", "^shop")
	s := w.service("orders")
	s.ExpectRefusal("not bound")
	s.ExpectProblems("not bound")
	w.must(administrator.Ensure()) // accepts the extra argument
	w.restrict("", "", "")
	s.ExpectProblems("write permission", "read permission")
	w.restrict("", "^orders$", "^shop")
	s.ExpectProblems()
	if n, err := w.node.Messages(w.Context(), w.vhost, "shop.stock"); n > 0 || err != nil {
		w.Errorf("after Check, the queue has %d messages (%v)", n, err)
	}
	w.server.ManagementURL = ""
	s = w.service("orders")
	s.ExpectDelivery(s.Start(), event("k", "{}"))
}

func testQueueReadElsewhere(w *world) {
	_, err := w.channel().QueueDeclare("shop.stock", true, false, false, false, nil)
	w.must(err)
	s := w.service("orders")
	s.ExpectRefusal("other arguments")
	s.Topology.Consumers[0].Handler = nil
	w.must(s.Ensure())
	w.expectRefusal(w.ensureQueue(queue{Name: "shop.stock"}), "other arguments")
	findings, err := s.Transport.Check(w.Context(), s.Topology)
	w.must(err)
	if got := fmt.Sprint(findings); !strings.Contains(got, "other arguments") ||
		strings.Contains(got, "not bound") {
		w.Errorf("got %s, want a bound queue with other arguments", got)
	}
}

func testDirectExchange(w *world) {
	ch := w.channel()
	w.must(ch.ExchangeDeclare("billing", "direct", true, false, false, false, nil))
	w.restrict("^shop", ".*", ".*")
	stock := queue{Name: "shop.stock", Topics: []string{"billing"}}
	w.expectRefusal(w.ensureQueue(stock), "routing key")
	s := w.service("billing")
	s.Topology.Topics = nil
	s.ExpectProblems("routing key")
	w.must(ch.QueueBind("shop.stock", "thing.happened", "billing", false, nil))
	s.ExpectProblems()
	s.ExpectDelivery(s.Start(), event("k", "{}"))
}

func testAlternateExchange(w *world) {
	w.must(w.channel().ExchangeDeclare("argument", "topic", true, false, false, false,
		amqp.Table{"alternate-exchange": topic}))
	w.put("policies/"+w.vhost+"/unrouted", `{"pattern": "^policy", "apply-to": "exchanges",
		"definition": {"alternate-exchange": "things"}}`)
	for _, name := range []string{"argument", "policy"} {
		w.must(w.ensureTopic(name))
		w.expectRefusal(w.publisher.CheckTopic(w.Context(), name), "alternate exchange")
		s := w.service(name)
		w.must(s.Ensure())
		s.ExpectProblems()
	}
}

func testExternalExchange(w *world) {
	s := w.service("theirs")
	s.Topology.Topics = nil
	s.Formats = []inbox.Format{{
		Event: "parcel.sent@1", Topic: "theirs", External: true,
		WireType: "sent", Type: []string{"header.kind"},
	}}
	subscriber := s.Start()
	s.ExpectProblems("does not exist")
	w.must(w.channel().ExchangeDeclare("theirs", "topic", true, false, false, false, nil))
	s.ExpectDelivery(subscriber, event("k", "{}"))
}

// The user cannot list the nodes, so each URL counts as one.
func testQueueOnOneNode(w *world) {
	w.restrict(".*", ".*", ".*")
	w.server.URLs = slices.Repeat(w.server.URLs, 3)
	p := w.newPublisher(w.server)
	eventually.True(w, "the server reports the queue", func() bool {
		return !isWarning(p.CheckTopic(w.Context(), topic))
	})
	w.expectRefusal(p.CheckTopic(w.Context(), topic), "is on 1 of the cluster's nodes")
}

// The server only checks that the client passes the TLS handshake and starts to speak AMQP.
func TestServersRabbitMQCertificatesFromVariables(t *testing.T) {
	w, files, greeting := &world{T: t}, certs.New(t), make(chan []byte, 1)
	listener, err := tls.Listen("tcp", "127.0.0.1:0", files.Server)
	w.must(err)
	go func() {
		defer close(greeting)
		if conn, err := listener.Accept(); err == nil {
			defer conn.Close()
			text, _ := io.ReadAll(io.LimitReader(conn, 4))
			greeting <- text
		}
	}()
	files.Setenv(t, "OUTBOXGEN_RABBITMQ_TLS")
	over := func(scheme, query string) *transporttest.Service {
		t.Setenv("RABBITMQ_URL", scheme+"://u:hunter2@"+listener.Addr().String()+query)
		return transporttest.New(t,
			outboxrabbitmq.TransportFromEnv(outboxrabbitmq.TransportConfig{}), topic)
	}
	over("amqp", "").ExpectRefusal("amqps://")
	over("amqps", "?cacertfile=ca.pem").ExpectRefusal("in one place")
	err = errors.Join(over("amqps", "").Ensure(), listener.Close())
	if got := <-greeting; string(got) != "AMQP" {
		t.Errorf("the server received %q; the client reports %v", got, err)
	}
}

func testFailingKeyWaits(w *world) {
	transporttest.New(w.T, w.transport(), "isolated").ExpectIsolation(2100) // over the prefetch
}
