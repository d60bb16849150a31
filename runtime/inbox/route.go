package inbox

import (
	"context"
	"errors"
	"fmt"

	"github.com/outboxgen/outboxgen/runtime/internal/delivery"
	"github.com/outboxgen/outboxgen/runtime/internal/scrub"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/payload"
)

// Route handles the messages of one event type inside tx: it decodes the payload and calls the
// consumer.
type Route[Tx any] func(ctx context.Context, tx Tx, m *outbox.Message) error

// RouteTo returns a route that decodes the payload into the generated type E and passes it to
// handle. Events that handle enqueues must use outbox.WithCausation(m.ID), so that a duplicate of m
// makes them due.
func RouteTo[Tx, E any](
	handle func(ctx context.Context, tx Tx, m *outbox.Message, e E) error,
) Route[Tx] {
	return func(ctx context.Context, tx Tx, m *outbox.Message) error {
		var e E
		if err := decode(m, &e); err != nil {
			return err
		}
		return ofHandler(handle(context.WithValue(ctx, messageKey{}, m), tx, m, e))
	}
}

type messageKey struct{}

// MessageFrom returns the message that is being handled.
//
// Deprecated: Use the Message field of the consumer's generated Tx type.
func MessageFrom(ctx context.Context) (*outbox.Message, bool) {
	m, ok := ctx.Value(messageKey{}).(*outbox.Message)
	return m, ok
}

// decode and ofHandler are no part of RouteTo, since the Go compiler compiles generic code again
// for each event of a catalogue.

func decode(m *outbox.Message, e any) error {
	if err := payload.Unmarshal(m.Payload, e); err != nil {
		return fmt.Errorf("%w: %w", ErrUndecodable, scrub.Safe(err))
	}
	return nil
}

// ofHandler returns the error of a handler. It does not wrap one by which an inbox says what is the
// matter with a message.
func ofHandler(err error) error {
	for _, said := range ofAMessage {
		if errors.Is(err, said) {
			return fmt.Errorf("within the handler: %v", err)
		}
	}
	return err
}

// ofAMessage are the errors by which an inbox says what is the matter with a message. If a handler
// returns one, it is that of another message, which it gave to an inbox itself.
var ofAMessage = []error{
	ErrInFlight, ErrUnknownVersion, ErrUnexpectedSource, ErrUndecodable, ErrBlocked,
	ErrConnectionLost, ErrInterrupted, delivery.ErrDelayed,
}
