package inbox

import (
	"context"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/delivery"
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

// staysParked reports whether m repeats a shared delivery that the consumer has parked. A message
// that an operator has republished for this consumer does not. If a lookup fails, m is handled.
func (i *Inbox[Tx]) staysParked(ctx context.Context, m *outbox.Message) bool {
	return m.OnlyFor == "" && delivery.From(ctx).Shared && i.mayHaveDead(ctx) && i.isParked(ctx, m)
}

// isParked is a separate function, because its large frame would grow every delivery's stack.
func (i *Inbox[Tx]) isParked(ctx context.Context, m *outbox.Message) bool {
	filter := storage.Filter{IDs: []outbox.ID{m.ID}, Version: m.Version}
	r, _ := inTime(ctx, recordTimeout, i.store.ListDeadMessages, ListDeadMessagesParams{
		Filter: Filter{Filter: filter, Consumer: i.consumer}, Limit: 1, Payloads: true,
	})
	offered := DeadMessage{Message: *m}
	return slices.ContainsFunc(r.Messages, func(row DeadMessage) bool {
		return !row.Blocking && row.RecordID() == m.RecordID() && !corrects(&offered, &row)
	})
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
