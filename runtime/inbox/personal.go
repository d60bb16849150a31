package inbox

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/runtime/internal/delivery"
	"github.com/outboxgen/outboxgen/runtime/internal/replaymark"
	"github.com/outboxgen/outboxgen/runtime/internal/scrub"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func init() {
	for _, err := range ofAMessage {
		scrub.Constant(err.Error())
	}
	scrub.Constant(ErrHeld.Error(), ErrUnknownEvent.Error(), ErrTxEnded.Error(),
		errUnhandled.Error(), errForgotten.Error(), errRowChanged.Error(), errRowTaken.Error(),
		errVersionParked.Error(), replaymark.Text)
	for n := 1; n <= replaymark.MaxStarts; n++ {
		scrub.Constant(replaymark.Format(n))
	}
}

func sourceOf(m *outbox.Message) scrub.Source { return scrub.Event(m.TypeName(), m.Payload) }

// clean returns err without the personal data of m, and of the events and jobs that its handler
// enqueued.
func clean(ctx context.Context, m *outbox.Message, err error) error {
	if err == nil || errors.Is(err, ErrInFlight) && scrub.IsSafe(err) {
		return err
	}
	return scrub.Error(ctx, err, sourceOf(m))
}

// cleanSet is clean for an error that concerns all members.
func cleanSet(members []*member, err error) error {
	if err == nil {
		return nil
	}
	var all []scrub.Source
	for _, d := range members {
		all = append(append(all, sourceOf(d.message)), scrub.Noted(d.ctx)...)
	}
	return scrub.Collect(all...).Error(err)
}

// storedError returns the text to store for a failure of m.
func storedError(ctx context.Context, m *outbox.Message, err error) string {
	return scrub.Stored(ctx, err, sourceOf(m))
}

// reportParked gives the transport the error of a parked message, as "inbox list" would show it.
func reportParked(ctx context.Context, d DeadMessage) {
	delivery.From(ctx).Parked.Set(scrub.Shown(d.Error, sourceOf(&d.Message), false))
}
