//go:build unix && servers

package sqs_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/motoenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
	outboxsqs "github.com/outboxgen/outboxgen/runtime/publish/sqs"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

func (w *world) transport() transport.Transport {
	return outboxsqs.NewTransport(w.at(w.proxy.Address()), outboxsqs.TransportConfig{
		Subscriber: outboxsqs.SubscriberConfig{WaitTime: time.Second},
	})
}

// refuse answers the actions that match a pattern with an error.
func (w *world) refuse(actions, code string) {
	pattern := regexp.MustCompile(actions)
	w.moto.Intercept(func(out http.ResponseWriter, r motoenv.Request) bool {
		return pattern.MatchString(r.Action) && motoenv.Fail(403, code, "no")(out, r)
	})
}

func testTransportConformance(w *world) {
	conformance.TestTransport(w.T, conformance.TransportHarness{
		Open: w.transport, Stop: w.disconnect,
		Names: func() []string {
			queues, err := w.account.SQS.ListQueues(w.Context(), nil)
			w.must(err)
			topics, err := w.account.SNS.ListTopics(w.Context(), nil)
			w.must(err)
			text, err := json.Marshal([]any{queues.QueueUrls, topics.Topics})
			w.must(err)
			return regexp.MustCompile(`[\w-]*shop[\w.-]*`).FindAllString(string(text), -1)
		},
		WantNames: []string{
			"shop-old.fifo", "shop-orders.fifo", "acme-shop-mail.fifo", "acme-shop-stock.fifo",
		},
		Unauthenticated: func(string) transport.Transport {
			w.refuse("", "InvalidClientTokenId")
			return w.transport()
		},
	})
}

func testProvisionedTopology(w *world) {
	w.ensure("shop.stock", topic)
	s := transporttest.New(w.T, w.transport(), topic)
	w.refuse("Create|Set|Subscribe|Publish|Receive", "AccessDenied")
	s.ExpectProblems("Publish", "ReceiveMessage")
	subscriber := s.Start()
	s.ExpectNotJoined(subscriber)
	w.refuse("Create|Set|Subscribe", "AccessDenied")
	s.ExpectProblems()
	s.ExpectDelivery(subscriber, event("k", "{}"))

	s.Topology.Topics = nil // a consumer needs no right on another service's topic
	w.refuse("Create|Set|Subscri|Topic", "AccessDenied")
	w.must(s.Ensure())
	s.ExpectProblems()
	s.Topology.Consumers[0].Topics = []string{"unprovisioned"}
	s.ExpectRefusal("AccessDenied")
}

func testQueueReadElsewhere(w *world) {
	w.ensure("dead")
	policy := `{"deadLetterTargetArn": "` + w.attribute("QueueArn") + `", "maxReceiveCount": 3}`
	w.ensure("shop.stock")
	w.setAttribute("RedrivePolicy", policy)
	s := transporttest.New(w.T, w.transport(), topic)
	s.ExpectRefusal("RedrivePolicy")
	s.Topology.Consumers[0].Handler = nil
	w.must(s.Ensure())
	s.ExpectProblems("RedrivePolicy")
}

func testTransportWithoutSNS(w *world) {
	w.via = direct
	s := transporttest.New(w.T, w.transport(), "direct")
	s.ExpectDelivery(s.Start(), event("k", "{}"))
	s.ExpectProblems()
	s.Topology.Consumers = append(s.Topology.Consumers,
		transport.Consumer{Name: "rival", Topics: s.Topology.Topics})
	s.ExpectRefusal("Account.SNS")
}

func testUncertainPolicy(w *world) {
	for _, key := range []string{"PrincipalOrgID", "SourceVpc"} {
		w.ensure(key)
		w.setAttribute("Policy", `{"Statement": [{"Effect": "Allow", "Principal": "*",
			"Action": "sqs:*", "Condition": {"StringEquals": {"aws:`+key+`": "x"}}}]}`)
		w.ensure(key, topic)
		if got := w.attribute("Policy"); !strings.Contains(got, w.account.Destination(topic)) {
			w.Errorf("the policy has no grant for the topic: %s", got)
		}
	}
}

func testThrottledLookup(w *world) {
	p, err := transporttest.OpenPublisher(outboxsqs.NewTransport(w.account,
		outboxsqs.TransportConfig{Publisher: outboxsqs.PublisherConfig{RefreshInterval: 1}}))
	w.must(err)
	w.must(p.Publish(w.Context(), event("k", "{}")))
	w.refuse("ListSubscriptionsByTopic", "Throttling")
	w.must(p.Publish(w.Context(), event("k", "{}")))
	w.expectError(w.publisher.Publish(w.Context(), event("k", "{}")), // has no earlier answer
		outbox.ErrUnreachable, "Throttling")
}

func testLateRedrive(w *world) {
	w.ensure("dead")
	policy := `{"deadLetterTargetArn": "` + w.attribute("QueueArn") + `", "maxReceiveCount": %d}`
	w.ensure(topic, topic)
	w.setAttribute("RedrivePolicy", fmt.Sprintf(policy, 1000))
	w.ensure(topic, topic)
	var tries atomic.Int64
	r := w.subscribe(subscription{}, func(context.Context, *outbox.Message) error {
		if tries.Add(1) < 7 {
			return inbox.ErrUnknownVersion
		}
		return nil
	})
	eventually.Receive(w, "a generous redrive policy to be accepted", r.Joined())
	w.setAttribute("RedrivePolicy", fmt.Sprintf(policy, 1))
	sent := events(2, "k")
	w.publish(sent[0])
	w.publish(sent[1])
	w.expect(r, sent...)
	w.expectFinding(r.CheckOrder(w.Context()), problem, "RedrivePolicy")
}

func testFailingKeyWaits(w *world) {
	transporttest.New(w.T, w.transport(), "isolated").ExpectIsolation(25)
}
