package inbox

import (
	"context"
	"errors"
	"fmt"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/fault"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
	"github.com/outboxgen/outboxgen/runtime/inbox/internal/waiting"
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
		return hideDeliveryErrors(handle(ctx, tx, m, e))
	}
}

// decode and hideDeliveryErrors are separate from RouteTo, because the Go compiler compiles generic
// code again for each event of a catalogue.

func decode(m *outbox.Message, e any) error {
	if err := payload.Unmarshal(m.Payload, e); err != nil {
		return fmt.Errorf("%w: %w", ErrUndecodable, scrub.Safe(err))
	}
	return nil
}

// hideDeliveryErrors returns the error of a handler, so that it matches none of deliveryErrors.
func hideDeliveryErrors(err error) error {
	for _, target := range deliveryErrors {
		if errors.Is(err, target) {
			hidden := fmt.Errorf("within the handler: %v", err)
			if fault.CauseOf(err, fault.AnyEngine) == fault.Connection { // as in TransactSeparately
				return handlertx.WithCause(hidden, fault.Connection)
			}
			return hidden
		}
	}
	return err
}

// deliveryErrors describe the delivered message. A handler must not return them for another
// message, which it has passed to an inbox itself.
var deliveryErrors = []error{
	ErrInFlight, ErrUnknownVersion, waiting.ErrUnexpectedSource, ErrUndecodable, ErrBlocked,
	ErrConnectionLost, ErrInterrupted, delivery.ErrDelayed,
}
