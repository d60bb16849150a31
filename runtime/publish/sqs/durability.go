package outboxsqs

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sns"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const acceptVariable = "OUTBOXGEN_SQS_ACCEPT_LOSS"

var _ outbox.DurabilityChecker = (*publisher)(nil)

// CheckDurability implements outbox.DurabilityChecker. It reports each subscribed queue to which
// SNS cannot deliver, because SNS acknowledges the events and then discards that queue's copies.
// A Transport's publisher also reports a filter on a subscription of the service's own consumers.
func (p *publisher) CheckDurability(ctx context.Context, topic string) ([]string, error) {
	if p.config.AcceptLoss || p.account.SNS == nil {
		return nil, nil
	}
	t, err := p.account.findTarget(ctx, topic)
	if err != nil {
		return nil, onlyOutage("topic "+topic, err)
	}

	var f findings
	var failure error
	for _, s := range t.subscriptions {
		arn := aws.ToString(s.Endpoint)
		q, err := p.account.findQueue(ctx, arn)
		if err == nil {
			f.checkAdmission(q, t)
			err = p.checkFilter(ctx, &f, q, t)
		}
		failure = cmp.Or(failure, onlyOutage("queue "+arn, err))
	}
	if len(f.problems) == 0 { // otherwise the queues that were not read could only add to them
		return nil, failure
	}

	for i, text := range f.problems {
		f.problems[i] = broker.OrAccept(text, acceptVariable)
	}
	return f.problems, nil
}

// checkFilter adds a problem if a queue of this service has a filter. Other systems may want only
// some events.
func (p *publisher) checkFilter(ctx context.Context, f *findings, q queue, t target) error {
	isThisQueue := func(name string) bool { return bareName(name) == bareName(*q.url) }
	if !slices.ContainsFunc(p.ownQueues, isThisQueue) {
		return nil
	}

	out, err := p.account.SNS.GetSubscriptionAttributes(ctx,
		&sns.GetSubscriptionAttributesInput{SubscriptionArn: t.subscriptionOf(q)})
	if err == nil && hasFilter(out) {
		f.fail(q, filterLoss+"; remove the policy")
	}
	return redact(err)
}

// bareName returns the name in a queue's name, URL or ARN.
func bareName(queue string) string { return queue[strings.LastIndexAny(queue, "/:")+1:] }

// onlyOutage returns nil if AWS has answered that a resource is missing or may not be read.
func onlyOutage(subject string, err error) error {
	err = setupError(subject, err)
	if errors.Is(err, outbox.ErrUnreachable) || errors.Is(err, broker.ErrCredentials) {
		return err
	}
	return nil
}
