package outboxsqs

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/outboxgen/outboxgen/internal/runtime/broker/report"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// Check implements transport.Transport. AWS has no dry run, so it probes the user's rights with
// invalid requests. That misses a denial if AWS validates a request before authorising it.
func (t *Transport) Check(
	ctx context.Context, topology transport.Topology,
) ([]transport.Finding, error) {
	account, err := t.account()
	if err != nil {
		return nil, err
	}
	var r report.Report
	for _, topic := range topology.Topics {
		about := r.About("", topic)
		addFindings(about, (&publisher{account: account}).CheckTopic(ctx, topic))
		if target, err := account.findTarget(ctx, topic); err == nil {
			addDenials(about, account.probePublish(ctx, target))
		}
	}
	for _, c := range topology.Consumers {
		about := r.About(c.Name, "")
		config, err := t.queueOf(account, topology, c)
		if about.Error(err); err != nil {
			continue
		}
		switch q, err := account.findQueue(ctx, config.Name); {
		case isMissing(err):
			about.Warning("it receives no events until the queue "+config.Name+" exists",
				"create it, or run setup")
		case isDenied(err) && c.Handler == nil:
			about.Warning("its queue was not checked: "+err.Error(), "")
		case err != nil:
			about.Error(setupError("queue "+config.Name, err))
		default:
			addFindings(about, account.checkConsumer(ctx, q, config))
			if c.Handler != nil {
				addDenials(about, account.probeConsume(ctx, q)...)
			}
		}
	}
	return r.Result()
}

func addFindings(about report.Subject, err error) {
	f, ok := err.(*findings)
	if !ok {
		about.Error(err)
		return
	}
	for _, text := range f.problems {
		about.Error(&findings{problems: []string{text}})
	}
	for _, text := range f.warnings {
		about.Error(&findings{warnings: []string{text}})
	}
}

func addDenials(about report.Subject, errs ...error) {
	for _, err := range errs {
		if err = redact(err); isDenied(err) {
			about.Problem(err.Error(), "allow that action")
		}
	}
}

// probePublish sends a message with neither a body nor a group, which a FIFO destination refuses.
func (a Account) probePublish(ctx context.Context, t target) (err error) {
	if a.SNS != nil {
		_, err = a.SNS.Publish(ctx, &sns.PublishInput{TopicArn: &t.address, Message: new(string)})
	} else {
		_, err = a.SQS.SendMessage(ctx,
			&sqs.SendMessageInput{QueueUrl: &t.address, MessageBody: new(string)})
	}
	return err
}

func (a Account) probeConsume(ctx context.Context, q queue) []error {
	handle := aws.String("outboxgen-check")
	_, receiving := a.SQS.ReceiveMessage(ctx,
		&sqs.ReceiveMessageInput{QueueUrl: q.url, MaxNumberOfMessages: -1})
	_, deleting := a.SQS.DeleteMessage(ctx,
		&sqs.DeleteMessageInput{QueueUrl: q.url, ReceiptHandle: handle})
	_, extending := a.SQS.ChangeMessageVisibility(ctx,
		&sqs.ChangeMessageVisibilityInput{QueueUrl: q.url, ReceiptHandle: handle})
	return []error{receiving, deleting, extending}
}
