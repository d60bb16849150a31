package inbox

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/delivery"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// pass names a message that may be claimed although its key is held. It travels in the context,
// because a user's wrappers stand between a Retrier and the inbox.
type pass struct {
	consumer string
	event    outbox.ID
	row      *DeadMessage // set if the message comes from the database, not from the broker
	isReplay bool
	isAlone  bool // it would probably fail the others in a set or batch

	hasSlowSlot bool // see permit.hasSlowSlot
}

func (p pass) in(ctx context.Context) context.Context {
	info := delivery.From(ctx)
	info.Pass = p
	return delivery.With(ctx, info)
}

func (i *Inbox[Tx]) passingHold(ctx context.Context, m *outbox.Message) context.Context {
	return pass{consumer: i.consumer, event: m.ID}.in(ctx)
}

// ownPass returns ctx's pass, or the zero value. A handler may give its context to another inbox.
func (i *Inbox[Tx]) ownPass(ctx context.Context) pass {
	if p, _ := delivery.From(ctx).Pass.(pass); p.consumer == i.consumer {
		return p
	}
	return pass{}
}

// passOf returns m's pass, or the zero value.
func (i *Inbox[Tx]) passOf(ctx context.Context, m *outbox.Message) pass {
	if p := i.ownPass(ctx); p.event == m.ID {
		return p
	}
	return pass{}
}

// isStored reports whether the message comes from the database, so that the broker has no copy.
func (i *Inbox[Tx]) isStored(ctx context.Context) bool { return i.ownPass(ctx).row != nil }

var errRowChanged = evicting(
	errors.New("a command or another process has changed the stored message"))

// checkRows returns errRowChanged if any of the rows has been parked, withdrawn or deleted since it
// was read. It skips nil rows. It takes no lock, so that a slow handler cannot delay a command.
func (i *Inbox[Tx]) checkRows(ctx context.Context, tx Tx, rows ...*DeadMessage) error {
	var p WaitingMessagesParams
	for _, row := range rows {
		if row != nil {
			p.Numbers = append(p.Numbers, row.Number)
		}
	}
	if len(p.Numbers) == 0 {
		return nil
	}
	r, err := i.store.ReadStates(ctx, tx, p)
	if errors.Is(err, storage.ErrUnsupported) {
		return nil
	} else if err != nil {
		return err
	}
	i.holds.checksRows.Store(true)
	states := make(map[int64]*DeadMessage, len(r.Messages))
	for n := range r.Messages {
		states[r.Messages[n].Number] = &r.Messages[n]
	}
	if slices.ContainsFunc(rows, func(row *DeadMessage) bool {
		return row != nil && differs(row, states[row.Number])
	}) {
		return errRowChanged
	}
	return nil
}

// lockRow is checkRows for a transaction that will write the row, so that the write cannot undo an
// operator's change. Stores that were generated without the lock only check.
func (i *Inbox[Tx]) lockRow(ctx context.Context, tx Tx, row *DeadMessage) error {
	if row == nil {
		return nil
	}
	_, err := i.store.ChangeHeld(ctx, tx, ChangeHeldParams{Lock: row.Number})
	if err != nil && !errors.Is(err, storage.ErrUnsupported) {
		return err
	}
	return i.checkRows(ctx, tx, row)
}

// differs reports whether now, the current state of d's row, rules out an attempt at d.
func differs(d, now *DeadMessage) bool {
	return now == nil || now.Blocking != d.Blocking || !d.Blocking && now.Replays != d.Replays
}

// checkClaimed makes the checks between a fresh claim and its handler. Stored is the field of
// ClaimResult, and may be nil.
func (i *Inbox[Tx]) checkClaimed(
	ctx context.Context, tx Tx, m *outbox.Message, stored *DeadMessage,
) error {
	if err := i.checkHorizon(ctx, tx); err != nil {
		return err
	}
	row := i.passOf(ctx, m).row
	if row == nil || stored == nil {
		return i.checkRows(ctx, tx, row)
	}
	i.holds.checksRows.Store(true)
	if stored.Number != row.Number || differs(row, stored) {
		return errRowChanged
	}
	return nil
}

// whileUnchanged returns a context that ends, with errRowChanged as its cause, soon after an
// operator has changed one of the rows. A command can therefore free a key whose handler hangs.
func (i *Inbox[Tx]) whileUnchanged(
	ctx context.Context, rows ...*DeadMessage,
) (_ context.Context, stop func()) {
	if !slices.ContainsFunc(rows, func(row *DeadMessage) bool { return row != nil }) {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	watch := time.AfterFunc(UpkeepInterval, func() {
		for ; ctx.Err() == nil; pause(ctx, UpkeepInterval, nil) {
			_, err := inTime(ctx, recordTimeout, i.store.InTx, InTxParams[Tx]{
				Options: brief, Run: func(tx Tx) error { return i.checkRows(ctx, tx, rows...) },
			})
			if errors.Is(err, errRowChanged) {
				cancel(errRowChanged)
			}
		}
	})
	return ctx, func() {
		watch.Stop()
		cancel(nil)
	}
}
