package outboxsqs

import (
	"context"
	"errors"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/outboxgen/outboxgen/runtime/internal/broker"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const acceptVariable = "OUTBOXGEN_SQS_ACCEPT_LOSS"

var _ outbox.DurabilityChecker = (*Publisher)(nil)

// CheckDurability implements outbox.DurabilityChecker. It reports each subscribed queue to which
// SNS cannot deliver, because SNS acknowledges the events and then discards that queue's copies.
func (p *Publisher) CheckDurability(ctx context.Context, topic string) ([]string, error) {
	if p.config.AcceptLoss || p.account.SNS == nil {
		return nil, nil
	}
	t, err := p.account.findTarget(ctx, topic)
	if err != nil {
		return nil, onlyOutage("topic "+topic, err)
	}

	var f findings
	for _, s := range t.subscriptions {
		arn := aws.ToString(s.Endpoint)
		q, err := p.account.findQueue(ctx, arn)
		if err == nil {
			f.checkAdmission(q, t)
		} else if err := onlyOutage("queue "+arn, err); err != nil {
			return nil, err
		}
	}
	for i, text := range f.problems {
		f.problems[i] = broker.OrAccept(text, acceptVariable)
	}
	return f.problems, nil
}

// onlyOutage returns nil if AWS has answered that a resource is missing or may not be read.
func onlyOutage(subject string, err error) error {
	err = setupError(subject, err)
	if errors.Is(err, outbox.ErrUnreachable) || errors.Is(err, broker.ErrCredentials) {
		return err
	}
	return nil
}
