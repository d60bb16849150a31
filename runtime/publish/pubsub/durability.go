package outboxpubsub

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const acceptVariable = "OUTBOXGEN_PUBSUB_ACCEPT_LOSS"

var _ outbox.DurabilityChecker = (*publisher)(nil)

// CheckDurability implements outbox.DurabilityChecker. It reports a filter on a subscription of the
// service's own consumers, because Pub/Sub discards the events that do not match. Other systems may
// want only some events.
func (p *publisher) CheckDurability(
	ctx context.Context, topic string,
) (risks []string, failure error) {
	if p.config.AcceptLoss {
		return nil, nil
	}
	for _, s := range p.subscriptions {
		if s.topic != topic {
			continue
		}
		found, err := p.getSubscription(ctx, s.name)
		if err != nil && !isMissing(err) && !isDenied(err) {
			failure = setupError(s.name, err)
		}
		if found.GetFilter() != "" {
			risks = append(risks, s.name+" discards the events that do not match its filter: "+
				broker.OrAccept("replace it with a subscription without a filter", acceptVariable))
		}
	}
	if len(risks) > 0 { // the subscriptions that were not read could only add to them
		return risks, nil
	}
	return nil, failure
}
