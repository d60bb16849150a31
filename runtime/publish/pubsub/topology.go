package outboxpubsub

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// subscription describes the subscription of one consumer to one topic.
type subscription struct {
	name, topic string
	// isExternal reports that the topic has only other systems' events, and isKeyless that those
	// have no key either. Both are false if the consumer runs elsewhere.
	isExternal, isKeyless bool
}

func (p *project) subscriptionsOf(t transport.Topology, c transport.Consumer) (all []subscription) {
	var formats []inbox.Format
	if m, ok := c.Handler.(inbox.Maintained); ok {
		formats = m.Config().Formats
	}
	for _, topic := range c.AllTopics() {
		var hasExternal, hasOwn, hasKey bool
		for _, f := range formats {
			if f.Topic == topic {
				hasExternal, hasOwn = hasExternal || f.External, hasOwn || !f.External
				hasKey = hasKey || len(f.Key) > 0
			}
		}
		isExternal := hasExternal && !hasOwn && !t.Publishes(topic)
		all = append(all, subscription{
			name: p.subscriptionName(t, c, topic), topic: topic,
			isExternal: isExternal, isKeyless: isExternal && !hasKey,
		})
	}
	return all
}

// checkNames finds misspelt keys of TransportConfig.Topics and Subscriptions, which would otherwise
// give the service a new and empty topic or subscription.
func (p *project) checkNames(t transport.Topology) error {
	var known []string
	topics := slices.Clone(t.Topics)
	for _, c := range t.Consumers {
		for _, topic := range c.AllTopics() {
			known = append(known, c.Name+"/"+topic)
			topics = append(topics, topic)
		}
	}
	for key := range p.config.Topics {
		if !slices.Contains(topics, key) {
			return fmt.Errorf("outboxpubsub: %s has a name in Pub/Sub, but is not a topic of the "+
				"catalogue; correct the name", key)
		}
	}
	for key := range p.config.Subscriptions {
		if !slices.Contains(known, key) {
			return fmt.Errorf("outboxpubsub: %s has a subscription, but is not a consumer and one "+
				"of its topics; correct the name", key)
		}
	}
	return nil
}

// Ensure implements transport.Transport. It accepts a topic or subscription that it may not read,
// because the roles Publisher and Subscriber do not include that permission. It returns an error
// if the subscription of a consumer in this program cannot keep the guarantees.
func (t *Transport) Ensure(ctx context.Context, topology transport.Topology) error {
	p, err := t.projectFor(topology)
	if err != nil {
		return err
	}
	if err := p.checkNames(topology); err != nil {
		return err
	}
	for _, c := range topology.Consumers {
		for _, s := range p.subscriptionsOf(topology, c) {
			if err := p.ensureSubscription(ctx, s, c.Handler != nil); err != nil {
				return setupError(s.name, err)
			}
		}
	}
	for _, topic := range topology.Topics {
		if err := p.ensureTopic(ctx, topic); err != nil {
			return setupError(p.topicName(topic), err)
		}
	}
	return nil
}

func (p *project) ensureTopic(ctx context.Context, topic string) error {
	_, err := p.getTopic(ctx, topic)
	if isDenied(err) {
		return nil
	}
	if isMissing(err) {
		_, err = call(ctx, "CreateTopic", p.client().TopicAdminClient.CreateTopic,
			&pubsubpb.Topic{Name: p.topicName(topic)})
		return p.noteCreation(p.topicName(topic), err)
	}
	return err
}

// retention is how long a new subscription keeps unacknowledged messages.
const retention = 7 * 24 * time.Hour

func (p *project) ensureSubscription(ctx context.Context, s subscription, isReadHere bool) error {
	found, err := p.getSubscription(ctx, s.name)
	switch {
	case isDenied(err):
		return nil
	case isMissing(err):
		return p.createSubscription(ctx, s)
	case err != nil || !isReadHere:
		return err
	}
	if faults := p.faultsOf(s, found); len(faults) > 0 {
		return errors.New(faults[0].message + "; " + faults[0].fix)
	}
	return nil
}

func (p *project) createSubscription(ctx context.Context, s subscription) error {
	if err := p.ensureTopic(ctx, s.topic); err != nil {
		return err
	}
	_, err := call(ctx, "CreateSubscription",
		p.client().SubscriptionAdminClient.CreateSubscription,
		&pubsubpb.Subscription{
			Name: s.name, Topic: p.topicName(s.topic), EnableMessageOrdering: true,
			AckDeadlineSeconds:       int32(max(p.config.AckDeadline, minAckDeadline).Seconds()),
			MessageRetentionDuration: durationpb.New(retention),
			ExpirationPolicy:         &pubsubpb.ExpirationPolicy{}, // it never expires
		})
	if isMissing(err) && p.isNew(p.topicName(s.topic)) {
		return outbox.Unreachable(err)
	}
	return p.noteCreation(s.name, err)
}
