package inbox

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/internal/waiting"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// DiscardHeld is for generated code. It calls discard, which deletes d in tx, under the lock of the
// hold that d may be in. If d was first there, the key resumes, or its empty hold is deleted.
func DiscardHeld[Tx any](
	ctx context.Context, store Store[Tx], tx Tx, d inboxstore.DeadMessage, discard func() error,
) error {
	return waiting.DiscardHeld(ctx, store, tx, d, discard)
}

// Commands returns the operations that the operators' commands need. Applications do not need it.
func (i *Inbox[Tx]) Commands() inboxstore.Commands { return commands[Tx]{i} }

type commands[Tx any] struct{ *Inbox[Tx] }

// DeleteEmptyHolds deletes the holds that have become empty since the given messages were parked or
// discarded. The messages may belong to any consumer in the inbox's store, including one that has
// left the catalogue.
func (i commands[Tx]) DeleteEmptyHolds(ctx context.Context, left []inboxstore.DeadMessage) error {
	return i.stored.DeleteEmptyHolds(ctx, left)
}

// ReserveKeys stops the retries and replays of the messages' keys for a minute or, if reserved is
// false, lets them continue. The messages may belong to any consumer in the inbox's store.
func (i commands[Tx]) ReserveKeys(
	ctx context.Context, messages []inboxstore.DeadMessage, reserved bool,
) error {
	return i.stored.ReserveKeys(ctx, messages, reserved)
}

// AwaitHandler waits until no handler is running for a message that a command has parked, and
// reports whether the event has been applied. Meanwhile it renews the reservation of the key. The
// message may belong to any consumer in the inbox's store.
func (i commands[Tx]) AwaitHandler(
	ctx context.Context, d inboxstore.DeadMessage,
) (applied bool, _ error) {
	return i.stored.AwaitHandler(ctx, d)
}

// Skip records an event as handled, so that a later delivery is a duplicate. It returns ErrInFlight
// if a handler is applying the event.
func (i commands[Tx]) Skip(ctx context.Context, event outbox.ID) error {
	_, err := i.store.InTx(ctx, inboxstore.InTxParams[Tx]{Run: func(tx Tx) error {
		c, err := i.store.Claim(ctx, tx, inboxstore.ClaimParams{Consumer: i.consumer, Event: event})
		if err == nil && c.Claim == inboxstore.ClaimInFlight {
			return ErrInFlight
		}
		return err
	}})
	return err
}
