package outbox

import (
	"context"
	"fmt"
	"maps"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// NewRouter returns a Publisher that routes messages by topic. Messages for unlisted topics go to
// others, or become dead letters if others is nil. The router is a BatchPublisher if all of its
// publishers are. A service uses transport.NewRouter instead.
func NewRouter(byTopic map[string]Publisher, others Publisher) Publisher {
	r := router{byTopic: maps.Clone(byTopic), others: others}
	_, batches := others.(BatchPublisher)
	for _, p := range byTopic {
		_, ok := p.(BatchPublisher)
		batches = batches && ok
	}
	if batches {
		return batchRouter{r}
	}
	return r
}

type router struct {
	byTopic map[string]Publisher
	others  Publisher
}

// Publish implements Publisher.
func (r router) Publish(ctx context.Context, m *Message) error {
	p := r.of(m.Topic)
	if p == nil {
		return Permanent(unrouted(m.Topic))
	}
	return p.Publish(ctx, m)
}

func unrouted(topic string) error {
	return fmt.Errorf("outbox: no publisher is configured for the topic %s", topic)
}

// MaxPayload implements SizeLimiter, if the topic's publisher does.
func (r router) MaxPayload(ctx context.Context, topic string) (int, error) {
	if l, ok := r.of(topic).(SizeLimiter); ok {
		return l.MaxPayload(ctx, topic)
	}
	return 0, nil
}

// CheckDurability implements DurabilityChecker, if the topic's publisher does.
func (r router) CheckDurability(ctx context.Context, topic string) ([]string, error) {
	if c, ok := r.of(topic).(DurabilityChecker); ok {
		return c.CheckDurability(ctx, topic)
	}
	return nil, nil
}

func (r router) of(topic string) Publisher {
	if p := r.byTopic[topic]; p != nil {
		return p
	}
	return r.others
}

type batchRouter struct{ router }

// PublishBatch implements BatchPublisher. A batch is of one topic.
func (r batchRouter) PublishBatch(ctx context.Context, batch []*Message) []error {
	return r.of(batch[0].Topic).(BatchPublisher).PublishBatch(ctx, batch)
}

// mayInsist reports whether the publisher of an event's topic may deliver the event to a consumer
// whose policy overrides the relay's limit on attempts.
func mayInsist(p Publisher, i *eventstore.Item) bool {
	if r, ok := p.(interface{ of(string) Publisher }); ok {
		return mayInsist(r.of(eventOf(i).Topic), i)
	}
	return relayed.MayInsist(p, i.Type)
}
