package inbox

import (
	"context"
	"log/slog"
	"slices"

	"github.com/outboxgen/outboxgen/runtime/internal/relayed"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// An original can arrive after its correction. Applying it would make the correction a duplicate,
// so it is dropped while the correction is dead or waiting.

// mayBeSuperseded reports whether a stored message could be shown to correct m.
func (i *Inbox[Tx]) mayBeSuperseded(ctx context.Context, m *outbox.Message) bool {
	return hasComparableTime(m) && !i.isStored(ctx)
}

// hasComparableTime reports whether m's time can be compared with that of a timed message. An
// untimed message whose id has the version that the runtime generates counts as the first event of
// its id. Any other untimed message comes from an earlier release or another system, and may be a
// correction whose transaction began before its original was enqueued.
func hasComparableTime(m *outbox.Message) bool { return relayed.IsTimed(m) || m.ID.Version() == 7 }

// supersedes reports whether row is a correction of d, by times that can be compared.
func supersedes(row, d *DeadMessage) bool {
	isComparable := relayed.WasDelayed(&d.Message) ||
		relayed.IsTimed(&row.Message) && hasComparableTime(&d.Message)
	return isComparable && corrects(row, d) && isEarlier(d, row)
}

// isSuperseded is not inlined, for the same reason as findRepeated.
//
//go:noinline
func isSuperseded(m *outbox.Message, rows []DeadMessage) bool {
	return slices.ContainsFunc(rows, func(row DeadMessage) bool {
		return supersedes(&row, &DeadMessage{Message: *m})
	})
}

func (i *Inbox[Tx]) reportSuperseded(ctx context.Context, m *outbox.Message) {
	slog.WarnContext(ctx, "inbox: dropped a message, because a later payload with its id is dead "+
		"or waiting", "consumer", i.consumer, "id", m.ID)
}

// withoutSuperseded returns the members of a set that no stored message corrects. It checks those
// that follow another in their run, because checkRepeat would need a query for each of them. The
// members that it leaves out are offered again, and checkRepeat then decides.
func (i *Inbox[Tx]) withoutSuperseded(members []*member) []*member {
	var suspects []*member
	var ids []outbox.ID
	var view *deadView
	for _, d := range members {
		if d.previous == nil || !i.mayBeSuperseded(d.ctx, d.message) {
			continue
		}
		if view == nil {
			view = i.viewDead(d.ctx, d.message)
		}
		if view.mayCorrect(d.message) {
			suspects, ids = append(suspects, d), append(ids, d.message.ID)
		}
	}
	if len(suspects) == 0 {
		return members
	}
	ctx := suspects[0].ctx
	defer i.crowd.wait(ctx)()
	rows, err := inTime(ctx, recordTimeout/2, i.findStored, ids)
	for _, d := range suspects {
		d.isDeferred = err != nil || isSuperseded(d.message, rows[d.message.ID])
	}
	return slices.DeleteFunc(slices.Clone(members), func(d *member) bool { return d.isDeferred })
}
