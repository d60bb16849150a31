package outboxnats

import (
	"context"
	"fmt"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const acceptVariable = "OUTBOXGEN_NATS_ACCEPT_LOSS"

var _ outbox.DurabilityChecker = (*Publisher)(nil)

// CheckDurability implements outbox.DurabilityChecker. It reports a stream that keeps messages in
// memory, only while they have a consumer, or only until the next one, and one that acknowledges
// messages before it writes them.
func (p *Publisher) CheckDurability(ctx context.Context, topic string) ([]string, error) {
	if p.acceptsLoss {
		return nil, nil
	}
	if err := p.ready(); err != nil {
		return nil, fmt.Errorf("outboxnats: check the stream of %s: %w", topic, err)
	}

	var stream jetstream.Stream
	err := untilDenied(ctx, p.js.Conn(), func(ctx context.Context) error {
		name, err := p.js.StreamNameBySubject(ctx, topic)
		if err == nil {
			stream, err = p.js.Stream(ctx, name)
		}
		return err
	})
	switch {
	case err == nil:
		return orAccept(streamLosses(stream.CachedInfo().Config)), nil
	case isAny(err, unreadable):
		return nil, nil
	}
	return nil, fmt.Errorf("outboxnats: check the stream of %s: %w", topic, err)
}

// unreadable are the errors of a stream that is missing, or hidden from this user. An account
// without JetStream can still publish to a stream that another account exports.
var unreadable = []error{
	nats.ErrPermissionViolation, jetstream.ErrStreamNotFound, jetstream.ErrInvalidSubject,
	jetstream.ErrJetStreamNotEnabledForAccount,
}

// orAccept adds the switch to the remedy of each problem.
func orAccept(problems []string) []string {
	for i, text := range problems {
		problems[i] = broker.OrAccept(text, acceptVariable)
	}
	return problems
}
