package inbox

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/runtime/internal/delivery"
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
//   - An original is a duplicate if its correction is dead or waiting. For a message that follows
//     others in a run, withoutSuperseded makes that search.
//   - A blocked message fails if a command has reserved its key, because the command may be about
//     to discard the message.
//
// If the search fails, m is handled, unless its id is known to be stored. The returned context
// marks a blocked message as a redelivery, because it may have crashed the process, and a relay
// forgets its attempts when it retries early.
func (i *Inbox[Tx]) checkRepeat(
	ctx context.Context, m *outbox.Message, p *place,
) (_ context.Context, _ Outcome, isSettled bool, _ error) {
	info := delivery.From(ctx)
	staysParked := m.OnlyFor == "" && info.Shared
	mayBeBlocked := i.config.OnFailure == PolicyBlock && (info.Shared || info.Redelivered) &&
		!i.isStored(ctx)
	mayBeCorrected := i.mayBeSuperseded(ctx, m) && !p.follows()
	if !staysParked && !mayBeBlocked && !mayBeCorrected {
		return ctx, OutcomeFailed, false, nil
	}
	view := i.viewDead(ctx, m)
	mayBeDead := (staysParked || mayBeBlocked) && (view.hasDead || view.isPartial)
	if !mayBeDead && !(mayBeCorrected && view.mayCorrect(m)) {
		return ctx, OutcomeFailed, false, nil
	}
	rows, ok := searchJointly(ctx, &i.crowd, &i.dead.rows, m.ID, i.findStored)
	switch row := findRepeated(m, rows); {
	case !ok && mayBeCorrected && view.ids[m.ID]:
		return ctx, OutcomeFailed, true, i.failure(m, false, errUncompared)
	case mayBeCorrected && isSuperseded(m, rows):
		i.reportSuperseded(ctx, m)
		return ctx, OutcomeDuplicate, true, nil
	case row == nil:
	case !row.Blocking && staysParked:
		return ctx, OutcomeDuplicate, true, nil
	case row.Blocking && mayBeBlocked && i.isReserved(ctx, row):
		return ctx, OutcomeFailed, true, i.failure(m, false, i.markBlocked(m, errStaysBlocked))
	case row.Blocking && mayBeBlocked:
		ctx = ContextWithRedelivery(ctx)
	}
	return ctx, OutcomeFailed, false, nil
}

// findRepeated returns the dead message that m repeats or that corrects m, or nil. It is a separate
// function, because its large frame would grow every delivery's stack.
//
//go:noinline
func findRepeated(m *outbox.Message, rows []DeadMessage) *DeadMessage {
	offered := DeadMessage{Message: *m}
	for n, row := range rows {
		if row.Version == m.Version && row.RecordID() == m.RecordID() && !row.Waiting() &&
			!corrects(&offered, &row) {
			return &rows[n]
		}
	}
	return nil
}
