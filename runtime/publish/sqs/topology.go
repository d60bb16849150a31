package outboxsqs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
)

const maxRetentionSeconds = 14 * 24 * 60 * 60

// queueConfig describes a consumer's queue.
type queueConfig struct {
	// Name ends in .fifo. It may be the URL of an existing queue. Without SNS, it is the topic's
	// destination. A standard queue can carry only external events without a key.
	Name string
	// Topics are the topics that the queue receives.
	Topics []string
	// External lists those of Topics that other systems publish to. They are subscribed without raw
	// delivery, since only SNS's envelope names the topic and the notification's id.
	External []string
}

// ensureQueue creates a queue with the longest retention if it is missing. With SNS it also creates
// missing topics, adds them to the queue's policy if necessary, and subscribes the queue. It
// changes nothing else, and returns an error if the queue would lose or reorder events. It accepts
// any redrive policy if the queue is read elsewhere.
//
// A standard queue must exist already, and gets no subscriptions.
//
// A queue receives only the events that are published after it was subscribed.
func (a Account) ensureQueue(ctx context.Context, config queueConfig, elsewhere bool) error {
	if err := checkKind(config, nil); err != nil {
		return err
	}
	q, err := a.findQueue(ctx, config.Name)
	if !isFIFO(config.Name) {
		if isMissing(err) {
			err = refusalf("it does not exist; create a standard queue with its sender's tools")
		}
		return err
	}
	if isMissing(err) {
		q, err = a.createQueue(ctx, config.Name)
	}
	if !elsewhere {
		err = cmp.Or(err, q.checkRedrive())
	}
	if err != nil {
		return err
	}
	for _, topic := range config.Topics {
		t, err := a.ensureTarget(ctx, topic)
		switch {
		case isDenied(err) && a.isProvisioned(q, topic):
			err = broker.Advise(ctx, err)
		case err != nil:
		case a.SNS != nil:
			err = a.subscribe(ctx, q, t, !slices.Contains(config.External, topic))
		case t.address != *q.url:
			err = refusalf("its events go to %s; consume that queue, or use SNS", t.address)
		}
		if err != nil {
			return fmt.Errorf("topic %s: %w", topic, err)
		}
	}
	return nil
}

func (a Account) createQueue(ctx context.Context, name string) (queue, error) {
	if strings.Contains(name, ":") {
		return queue{}, refusalf("%s does not exist; to create a queue, give its name", name)
	}
	out, err := a.SQS.CreateQueue(ctx, &sqs.CreateQueueInput{
		QueueName: &name, Attributes: map[string]string{
			"FifoQueue": "true", "MessageRetentionPeriod": strconv.Itoa(maxRetentionSeconds),
			"DeduplicationScope": "messageGroup", "FifoThroughputLimit": "perMessageGroupId",
		},
	})
	if err != nil {
		return queue{}, redact(err)
	}
	q, err := a.findQueue(ctx, aws.ToString(out.QueueUrl))
	if isMissing(err) { // AWS may take a second, so this counts as an outage
		err = errors.New("the new queue is not available yet")
	}
	return q, err
}

// ensureTarget creates a topic's SNS topic or queue if it is missing, and never changes an existing
// one.
func (a Account) ensureTarget(ctx context.Context, topic string) (target, error) {
	t, err := a.findTarget(ctx, topic)
	if !isMissing(err) {
		return t, err
	}
	address, _ := a.destination(topic) // findTarget has validated it
	if a.SNS == nil {
		q, err := a.createQueue(ctx, address)
		return target{address: aws.ToString(q.url)}, err
	}
	out, err := a.SNS.CreateTopic(ctx, &sns.CreateTopicInput{
		Name: &strings.Split(address, ":")[5], Attributes: map[string]string{"FifoTopic": "true"},
	})
	if err == nil && aws.ToString(out.TopicArn) != address {
		err = refusalf("the client created %s, not %s; correct Account.Destination",
			aws.ToString(out.TopicArn), address)
	}
	return target{address: address, maxBytes: defaultMaxBytes}, redact(err)
}

// subscribe sets the policy first, because SNS discards messages that a queue refuses.
func (a Account) subscribe(ctx context.Context, q queue, t target, raw bool) error {
	arn := q.attributes["QueueArn"]
	if allows, _ := evaluate(q.attributes["Policy"], arn, t.address); allows != yes {
		// An administrator's policy that may admit the topic is reported by the checks.
		if err := a.admit(ctx, q, t); err != nil && (allows == no || !isDenied(err)) {
			return err
		}
	}
	var f findings
	if f.checkDelivery(q, t); len(f.problems) > 0 {
		return refusalf("%s", strings.Join(f.problems, "; "))
	}
	if t.subscriptionOf(q) != nil {
		return nil
	}
	_, err := a.SNS.Subscribe(ctx, &sns.SubscribeInput{
		TopicArn: &t.address, Protocol: aws.String("sqs"), Endpoint: &arn,
		Attributes: map[string]string{"RawMessageDelivery": strconv.FormatBool(raw)},
	})
	return redact(err)
}

// admit adds a topic to a queue's policy.
func (a Account) admit(ctx context.Context, q queue, t target) error {
	policy, err := grant(q.attributes["Policy"], q.attributes["QueueArn"], t.address)
	if err != nil {
		return err
	}
	if _, err := a.SQS.SetQueueAttributes(ctx, &sqs.SetQueueAttributesInput{
		QueueUrl: q.url, Attributes: map[string]string{"Policy": policy},
	}); err != nil {
		return redact(err)
	}
	q.attributes["Policy"] = policy
	return nil
}

// isProvisioned reports whether the queue's policy may admit a topic. If the user cannot read the
// topic, that is the only sign that an administrator has subscribed the queue.
func (a Account) isProvisioned(q queue, topic string) bool {
	arn, err := a.destination(topic)
	if err != nil || a.SNS == nil {
		return false
	}
	allows, _ := evaluate(q.attributes["Policy"], q.attributes["QueueArn"], arn)
	return allows != no
}

// subscriptionOf returns the ARN of a queue's subscription, or nil.
func (t target) subscriptionOf(q queue) *string {
	for _, s := range t.subscriptions {
		if aws.ToString(s.Endpoint) == q.attributes["QueueArn"] {
			return s.SubscriptionArn
		}
	}
	return nil
}
