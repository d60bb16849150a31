package outboxsqs

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	sqstypes "github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// requestTimeout limits a subscriber's request, apart from the wait of a long poll.
const requestTimeout = 10 * time.Second

// source receives messages for one call of Run.
type source struct {
	*subscriber
	queue     queue // set by the first successful Fetch
	answers   chan answer
	loggedAge time.Time
}

// AckWait implements subscribe.Source.
func (s *source) AckWait() time.Duration { return s.config.VisibilityTimeout.Truncate(time.Second) }

// Fetch implements subscribe.Source. It always requests a full batch: a group delivers nothing more
// while it is in flight, so an event's versions must be able to arrive together.
func (s *source) Fetch(ctx context.Context, _ int, deliver func(*subscribe.Delivery)) error {
	messages, err := s.receive(ctx)
	if isMissing(err) || errors.As(err, new(refusal)) {
		err = fmt.Errorf("%w (%w)", err, subscribe.ErrConsumerGone)
	}
	if err != nil {
		return fmt.Errorf("outboxsqs: queue %s: %w", s.config.queue.Name, err)
	}
	for _, m := range messages {
		s.checkAge(ctx, m)
		deliver(s.deliveryOf(m))
	}
	return nil
}

func (s *source) receive(ctx context.Context) ([]sqstypes.Message, error) {
	wait := s.config.WaitTime
	if s.queue.url == nil {
		wait = time.Second // Joined waits for the first poll
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		q, err := s.account.findQueue(ctx, s.config.queue.Name)
		if err = cmp.Or(err, q.checkRedrive()); err != nil {
			return nil, err
		}
		s.queue = q
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), wait+requestTimeout)
	defer cancel()
	in := &sqs.ReceiveMessageInput{
		QueueUrl: s.queue.url, MaxNumberOfMessages: maxEntries,
		VisibilityTimeout:           int32(s.AckWait().Seconds()),
		WaitTimeSeconds:             int32(wait.Seconds()),
		MessageAttributeNames:       []string{"All"},
		MessageSystemAttributeNames: []sqstypes.MessageSystemAttributeName{"All"},
	}
	if !s.queue.isStandard() {
		in.ReceiveRequestAttemptId = aws.String(rand.Text()) // SDK retries get the same batch
	}
	out, err := s.account.SQS.ReceiveMessage(ctx, in)
	if err != nil {
		return nil, redact(err)
	}
	return out.Messages, nil
}

// DeliveryLimit implements subscribe.LimitedSource.
func (s *source) DeliveryLimit(ctx context.Context) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	q, err := s.account.findQueue(ctx, s.config.queue.Name)
	return q.maxReceives(), err
}

// checkAge warns before retention deletes messages, which SQS does not report.
func (s *source) checkAge(ctx context.Context, m sqstypes.Message) {
	sent, err := strconv.ParseInt(m.Attributes["SentTimestamp"], 10, 64)
	age := time.Since(time.UnixMilli(sent))
	retention := time.Duration(s.queue.number("MessageRetentionPeriod")) * time.Second
	if err == nil && age > retention/2 && time.Since(s.loggedAge) > time.Minute {
		s.loggedAge = time.Now()
		s.config.shared.Logger.ErrorContext(ctx, "outboxsqs: messages have used over half "+
			"the queue's retention, after which SQS deletes them unhandled",
			"age", age.Round(time.Second), "retention", retention)
	}
}

func (s *source) deliveryOf(m sqstypes.Message) *subscribe.Delivery {
	in := unwrap(m)
	topic, former := s.topicOf(in)
	d := &subscribe.Delivery{
		Topic: topic, Receipt: &receipt{answers: s.answers, handle: m.ReceiptHandle},
	}
	d.Attempt, _ = strconv.Atoi(m.Attributes["ApproximateReceiveCount"])
	group := m.Attributes["MessageGroupId"]
	if s.queue.isStandard() {
		group = "" // it names a tenant of a fair queue, and implies no order
	}
	d.Message, d.Err = in.decode(topic, former, group)
	if in.topicARN == "" && d.Topic == s.config.queue.Name {
		external.Set(d.Message.Attributes, external.TopicIs, external.Queue)
	}
	return d
}

// topicOf falls back to the queue's name, because a raw delivery does not name its SNS topic. It
// also returns the topic that older releases find, on which their ids depend.
func (s *source) topicOf(in received) (topic, former string) {
	q := s.config.queue
	if topic := in.attributes[topicAttribute]; topic != "" && len(topic) <= 255 {
		return topic, topic
	}
	if len(q.Topics) == 1 {
		return q.Topics[0], q.Topics[0]
	}
	if topic = s.account.topicOfARN(in.topicARN, q.Topics); topic == "" {
		return q.Name, q.Name
	}
	if arn, err := s.account.destination(topic); err != nil || arn != in.topicARN {
		return topic, q.Name
	}
	return topic, topic
}
