package inbox

import (
	"context"
	"errors"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/delivery"
	"github.com/outboxgen/outboxgen/runtime/internal/relayed"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Without a broker, one delivery serves all consumers, and the sender repeats it until every one
// has accepted it. A consumer that has parked the message must not run it again on those occasions.

// deadViewAge is how long an inbox relies on a finding that its consumer has no dead messages. That
// finding saves a query for each delivery.
const deadViewAge = time.Second

// deadView records whether a consumer had any dead messages at some time.
type deadView struct {
	at  time.Time
	any bool
}

var errStaysBlocked = errors.New("a command is changing the messages of the key")

// checkRepeat looks for a dead message that m repeats, and reports whether that settles m:
//
//   - A shared delivery that the consumer has parked is a duplicate, unless an operator has
//     republished the message for this consumer.
//   - A delayed original that arrives after its correction was parked counts as parked. Applying it
//     would make the correction a duplicate. Any other message reaches the handler without a
//     search, because an original without a delay is published before its correction.
//   - A blocked message fails if a command has reserved its key, because the command may be about
//     to discard the message.
//
// If the search fails, m is handled. The returned context marks a blocked message as a redelivery,
// because it may have crashed the process, and a relay forgets its attempts when it retries early.
func (i *Inbox[Tx]) checkRepeat(
	ctx context.Context, m *outbox.Message,
) (_ context.Context, _ Outcome, isSettled bool, _ error) {
	info := delivery.From(ctx)
	staysParked := m.OnlyFor == "" && info.Shared
	mayBeBlocked := i.config.OnFailure == PolicyBlock && (info.Shared || info.Redelivered) &&
		!i.isStored(ctx)
	wasDelayed := relayed.WasDelayed(m) && !i.isStored(ctx)
	if !staysParked && !mayBeBlocked && !wasDelayed || !i.mayHaveDead(ctx) {
		return ctx, OutcomeFailed, false, nil
	}
	switch row, isCorrected := i.findRepeated(ctx, m); {
	case row == nil:
	case !row.Blocking && staysParked:
		return ctx, OutcomeDuplicate, true, nil
	case !row.Blocking && wasDelayed && isCorrected:
		return ctx, OutcomeParked, true, nil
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
) (_ *DeadMessage, isCorrected bool) {
	filter := storage.Filter{IDs: []outbox.ID{m.ID}, Version: m.Version}
	r, _ := inTime(ctx, recordTimeout, i.store.ListDeadMessages, ListDeadMessagesParams{
		Filter: Filter{Filter: filter, Consumer: i.consumer}, Limit: 1, Payloads: true,
	})
	offered := DeadMessage{Message: *m}
	for _, row := range r.Messages {
		if row.RecordID() == m.RecordID() && !corrects(&offered, &row) {
			return &row, corrects(&row, &offered)
		}
	}
	return nil, false
}

func (i *Inbox[Tx]) mayHaveDead(ctx context.Context) bool {
	last := i.dead.Load()
	if last != nil && time.Since(last.at) < deadViewAge {
		return last.any
	}
	view := &deadView{at: time.Now()}
	r, _ := inTime(ctx, recordTimeout, i.store.ListDeadMessages,
		ListDeadMessagesParams{Filter: Filter{Consumer: i.consumer}, Limit: 1})
	view.any = len(r.Messages) > 0
	i.dead.CompareAndSwap(last, view) // unless this process has parked a message meanwhile
	return i.dead.Load().any
}
