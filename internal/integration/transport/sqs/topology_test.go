//go:build unix && servers

package sqs_test

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxsqs "github.com/outboxgen/outboxgen/runtime/publish/sqs"
)

const problem, warning = false, true

func (w *world) expectFinding(err error, isWarning bool, text string) {
	w.Helper()
	w.expectError(err, nil, text)
	finding, ok := err.(interface{ Warning() bool })
	if (ok && finding.Warning()) != isWarning || errors.Is(err, outbox.ErrUnreachable) {
		w.Errorf("got %v, want a finding with Warning() = %v", err, isWarning)
	}
}

func testNewTopic(w *world) {
	w.setAttribute("Policy", `{"Statement": [{"Sid": "Theirs", "Effect": "Allow",
		"Principal": {"AWS": "1"}, "Action": "sqs:*"}]}`)
	w.expectFinding(w.publisher.CheckTopic(w.Context(), topic), problem, "Policy")
	w.ensure(topic, topic, "other")
	r := w.consume()
	w.ensure(topic, topic) // a replica of the older release starts
	w.must(r.CheckOrder(w.Context()))
	w.must(w.publisher.CheckTopic(w.Context(), "other"))
	if policy := w.attribute("Policy"); !strings.Contains(policy, "Theirs") {
		w.Errorf("the policy lost a statement: %s", policy)
	}
}

func testUnsafeQueues(w *world) {
	redrive := fmt.Sprintf(`{"maxReceiveCount": 3, "deadLetterTargetArn": %q}`,
		w.attribute("QueueArn"))
	for _, c := range []struct {
		attribute, value string
		isWarning        bool
	}{
		{"MessageRetentionPeriod", "345600", warning},
		{"MaximumMessageSize", "2048", problem},
		{"KmsMasterKeyId", "alias/aws/sqs", problem},
		{"Policy", `{"Statement": [{"Effect": "Deny", "Principal": "*", "Action": "*"}]}`, problem},
		{"RedrivePolicy", redrive, warning},
	} {
		w.ensure("unsafe", "other")
		w.setAttribute(c.attribute, c.value)
		w.expectFinding(w.publisher.CheckTopic(w.Context(), "other"), c.isWarning, c.attribute)
		risk := "" // a size limit or a short retention holds nothing
		if c.attribute == "KmsMasterKeyId" || c.attribute == "Policy" {
			risk = c.attribute
		}
		transporttest.ExpectRisk(w.T, w.publisher, "other", risk)

		err := w.ensureQueue(w.account)
		switch c.attribute {
		case "MessageRetentionPeriod":
			w.must(err)
		case "RedrivePolicy":
			w.expectError(w.consume().wait(), nil, c.attribute)
			fallthrough
		default:
			w.expectFinding(err, problem, c.attribute)
		}
		_, err = w.account.SQS.DeleteQueue(w.Context(),
			&sqs.DeleteQueueInput{QueueUrl: w.queueURL()})
		w.must(err)
	}
	w.queue.Name = "standard"
	w.expectFinding(w.ensureQueue(w.account), problem, ".fifo")
}

func testUnsafeSubscriptions(w *world) {
	w.ensure("filtered")
	w.queue.Topics = []string{topic}
	r := w.consume()
	w.expectFinding(r.CheckOrder(w.Context()), problem, "not subscribed")
	w.subscribeQueue(map[string]string{"FilterPolicy": `{"type": ["x"]}`})
	w.ensure("filtered", topic)
	w.expectFinding(r.CheckOrder(w.Context()), problem, "FilterPolicy")

	// Only a filter on one of the service's own queues holds the topic.
	transporttest.ExpectRisk(w.T, w.publisher, topic, "")
	own := outboxsqs.NewTransport(w.account,
		outboxsqs.TransportConfig{Queues: map[string]string{"stock": *w.queueURL()}})
	p, err := own.Publisher(w.Context(), transporttest.New(w.T, own, topic).Topology)
	w.must(err)
	transporttest.ExpectRisk(w.T, p, topic, "FilterPolicy")

	w.expectFinding(w.ensureQueue(outboxsqs.Account{SQS: w.account.SQS}), problem, "use SNS")
}

func TestServersSQSNamesAreValidAndDistinct(t *testing.T) {
	long, seen := strings.Repeat("a", 75), map[string]bool{}
	valid := regexp.MustCompile(`^[\w-]{1,75}\.fifo$`)
	for _, name := range []string{"a.b", "a-b", "a/b", "a_b", "é", long, long + "a", long + "b"} {
		got := outboxsqs.Name(name)
		if seen[got] || !valid.MatchString(got) || name == "a.b" && got != "a-b.fifo" {
			t.Errorf("Name(%q) = %q", name, got)
		}
		seen[got] = true
	}
}
