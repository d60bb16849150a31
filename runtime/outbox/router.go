package outbox

import (
	"context"
	"fmt"
	"maps"
	"slices"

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
	p, err := r.of(m.Topic)
	if err != nil {
		return err
	}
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
	p, err := r.of(topic)
	if l, ok := p.(SizeLimiter); ok {
		return l.MaxPayload(ctx, topic)
	}
	return 0, err
}

// CheckDurability implements DurabilityChecker, if the topic's publisher does.
func (r router) CheckDurability(ctx context.Context, topic string) ([]string, error) {
	p, err := r.of(topic)
	if c, ok := p.(DurabilityChecker); ok {
		return c.CheckDurability(ctx, topic)
	}
	return nil, err
}

// Connections implements PositionReader, if the topic's publisher does.
func (r router) Connections(topic string) uint64 {
	p, _ := r.of(topic)
	if reader, ok := p.(PositionReader); ok {
		return reader.Connections(topic)
	}
	return 0
}

// ReadBack implements PositionReader, if the topic's publisher does.
func (r router) ReadBack(ctx context.Context, topic string, at []BrokerPosition) []error {
	p, err := r.of(topic)
	if reader, ok := p.(PositionReader); ok {
		return reader.ReadBack(ctx, topic, at)
	}
	return slices.Repeat([]error{err}, len(at))
}

// latePublisher stands for the publisher of a transport that a service is still starting.
type latePublisher interface {
	// Arrived returns the transport's publisher, or else an error that wraps ErrUnreachable.
	Arrived() (Publisher, error)
}

// of returns a topic's publisher, or nil if it has none. An error means that the publisher has not
// arrived yet, so nobody knows which optional interfaces it has.
func (r router) of(topic string) (Publisher, error) {
	p := r.byTopic[topic]
	if p == nil {
		p = r.others
	}
	if late, ok := p.(latePublisher); ok {
		return late.Arrived()
	}
	return p, nil
}

type batchRouter struct{ router }

// PublishBatch implements BatchPublisher. A batch is of one topic.
func (r batchRouter) PublishBatch(ctx context.Context, batch []*Message) []error {
	p, _ := r.of(batch[0].Topic) // a late publisher is no BatchPublisher, so this router has none
	return p.(BatchPublisher).PublishBatch(ctx, batch)
}

// mayInsist reports whether the publisher of an event's topic may deliver the event to a consumer
// whose policy overrides the relay's limit on attempts.
func mayInsist(p Publisher, i *eventstore.Item) bool {
	type routing interface {
		of(topic string) (Publisher, error)
	}
	if r, ok := p.(routing); ok {
		routed, err := r.of(eventOf(i).Topic)
		return err != nil || mayInsist(routed, i)
	}
	return relayed.MayInsist(p, i.Type)
}
