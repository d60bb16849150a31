package inbox

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// A message that the consumer has given up on under PolicyHold is stored like one that PolicyBlock
// has blocked, and keeps its key in the same way. The difference is that its further deliveries and
// retries are refused without a call of the handler.

var errAwaitsOperator = errors.New("it is not retried; replay, park or discard it")

// failurePolicy returns what becomes of m if the consumer gives up on it.
func (i *engine) failurePolicy(m *outbox.Message) Policy {
	if !i.config.HoldsKeys() {
		return i.config.OnFailure
	}
	if m.Key == "" || i.isUnordered(m) {
		return PolicyPark
	}
	return PolicyHold
}

// isUnordered reports whether the key of m only selects a partition. The consumer knows that only
// of its own service's events.
func (i *engine) isUnordered(m *outbox.Message) bool {
	if m.Source != i.config.Catalogue.Service {
		return false
	}
	for _, t := range i.config.Catalogue.Types {
		if t.Name == m.Type && t.Version == int(m.Version) {
			return t.Ordering == outbox.OrderingNone
		}
	}
	return false
}

// refuseIfHeld returns the error for a delivery or retry of m, if its row in the dead inbox waits
// for an operator. The row may be nil. A message that a replay has just applied is not refused,
// because its claim will find it to be a duplicate.
func (i *engine) refuseIfHeld(
	ctx context.Context, m *outbox.Message, row *inboxstore.DeadMessage,
) error {
	if row == nil || !i.forStored.IsHeld(row) || i.isHandled(ctx, m.RecordID()) {
		return nil
	}
	return i.failure(m, false, i.markBlocked(m, errAwaitsOperator))
}
