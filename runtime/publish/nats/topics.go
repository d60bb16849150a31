package outboxnats

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

var _ outbox.SizeLimiter = (*Publisher)(nil)

// CheckTopic returns an error if the topic has no stream, the stream would lose or refuse events,
// or JetStream does not respond before ctx is done.
func (p *Publisher) CheckTopic(ctx context.Context, topic string) error {
	config, err := p.streamOf(ctx, topic)
	if err != nil {
		return err
	}
	return problem("stream", config.Name, streamProblems(config))
}

// MaxPayload implements outbox.SizeLimiter, using the lower of the server's and the stream's limit.
func (p *Publisher) MaxPayload(ctx context.Context, topic string) (int, error) {
	config, err := p.streamOf(ctx, topic)
	if err != nil {
		return 0, err
	}
	limit := int(p.js.Conn().MaxPayload())
	if config.MaxMsgSize > 0 {
		limit = min(limit, int(config.MaxMsgSize))
	}
	return max(1, limit-outbox.MaxEnvelopeBytes), nil
}

// streamOf returns how the stream is configured that takes a topic's messages.
func (p *Publisher) streamOf(
	ctx context.Context, topic string,
) (c jetstream.StreamConfig, err error) {
	name, err := p.js.StreamNameBySubject(ctx, topic)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return c, fmt.Errorf("outboxnats: no stream has the subject %s: create a stream, or add "+
			"the subject to one", topic)
	}
	var stream jetstream.Stream
	if err == nil {
		stream, err = p.js.Stream(ctx, name)
	}
	if err != nil && !p.js.Conn().IsConnected() {
		err = fmt.Errorf("not connected to NATS: %w", err)
	}
	if err != nil {
		return c, fmt.Errorf("outboxnats: find the stream of %s: %w", topic, err)
	}
	return stream.CachedInfo().Config, nil
}
