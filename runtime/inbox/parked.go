package inbox

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/runtime/internal/delivery"
	"github.com/outboxgen/outboxgen/runtime/internal/relayed"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Without a broker, one delivery serves all consumers, and the sender repeats it until every one
// has accepted it. A consumer that has parked the message must not run it again on those occasions.

var (
	errStaysBlocked = errors.New("a command is changing the messages of the key")
	errUncompared   = errors.New("the dead message with this id could not be read")
)

// checkRepeat looks for a stored message with m's id, and reports whether that settles m:
//
//   - A shared delivery that the consumer has parked is a duplicate, unless an operator has
//     republished the message for this consumer.
//   - An original counts as parked if its correction is dead or waiting. Applying it would make
//     the correction a duplicate.
//   - A blocked message fails if a command has reserved its key, because the command may be about
//     to discard the message.
//
// If the search fails, m is handled, unless its id is known to be stored. The returned context
// marks a blocked message as a redelivery, because it may have crashed the process, and a relay
// forgets its attempts when it retries early.
func (i *Inbox[Tx]) checkRepeat(
	ctx context.Context, m *outbox.Message,
) (_ context.Context, _ Outcome, isSettled bool, _ error) {
	info := delivery.From(ctx)
	staysParked := m.OnlyFor == "" && info.Shared
	mayBeBlocked := i.config.OnFailure == PolicyBlock && (info.Shared || info.Redelivered) &&
		!i.isStored(ctx)
	mayBeCorrected := relayed.HasComparableTime(m) && !i.isStored(ctx)
	if !staysParked && !mayBeBlocked && !mayBeCorrected {
		return ctx, OutcomeFailed, false, nil
	}
	view := i.viewDead(ctx)
	if !view.isPartial && !view.ids[m.ID] && !(view.hasDead && (staysParked || mayBeBlocked)) {
		return ctx, OutcomeFailed, false, nil
	}
	switch row, isSuperseded, ok := i.findRepeated(ctx, m); {
	case !ok && mayBeCorrected && view.ids[m.ID]:
		return ctx, OutcomeFailed, true, i.failure(m, false, errUncompared)
	case row != nil && !row.Blocking && staysParked:
		return ctx, OutcomeDuplicate, true, nil
	case isSuperseded && mayBeCorrected:
		return ctx, OutcomeParked, true, nil
	case row == nil:
	case row.Blocking && mayBeBlocked && i.isReserved(ctx, row):
		return ctx, OutcomeFailed, true, i.failure(m, false, i.markBlocked(m, errStaysBlocked))
	case row.Blocking && mayBeBlocked:
		ctx = ContextWithRedelivery(ctx)
	}
	return ctx, OutcomeFailed, false, nil
}

// findRepeated returns the dead message that m repeats or that corrects m, or nil. It is a separate
// function, because its large frame would grow every delivery's stack.
func (i *Inbox[Tx]) findRepeated(
	ctx context.Context, m *outbox.Message,
) (_ *DeadMessage, isSuperseded, ok bool) {
	rows, ok := i.findStored(ctx, m.ID)
	offered := DeadMessage{Message: *m}
	for _, row := range rows {
		if row.Version != m.Version {
			continue
		}
		isSuperseded = supersedes(&row, &offered)
		if !row.Waiting() && row.RecordID() == m.RecordID() && !corrects(&offered, &row) {
			return &row, isSuperseded, ok
		}
	}
	return nil, isSuperseded, ok
}
