package inbox

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/runtime/internal/relayed"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// A producer may correct an event by sending another payload under the same id. The dead inbox has
// one row for each event and version, and a message may be acknowledged only if that row holds it.
// A correction therefore replaces a parked message. It cannot replace one that waits in the
// database, which may yet be applied in its place in the key, and stays with the broker until then.
// If the key has no hold, the correction reaches its handler, and can block the key in place of the
// first message.

var errRowTaken = fmt.Errorf("another payload with this id is waiting: %w", ErrHeld)

// corrects reports whether d is a later message than row, rather than a redelivery of row's message
// or of one that row has replaced.
func corrects(d, row *DeadMessage) bool {
	return d.ID == row.ID && d.Version == row.Version && !bytes.Equal(d.Payload, row.Payload) &&
		!isEarlier(d, row)
}

// isEarlier reports whether d was enqueued before row. Databases keep times to the microsecond.
func isEarlier(d, row *DeadMessage) bool {
	limit := relayed.EnqueuedAt(&row.Message).Add(-time.Microsecond)
	return relayed.EnqueuedAt(&d.Message).Before(limit)
}

// findCorrected returns how many of the first messages can be stored, and the rows that they
// replace.
func (i *Inbox[Tx]) findCorrected(
	ctx context.Context, all []DeadMessage,
) (storable int, replaced []*DeadMessage, _ error) {
	if len(all) == 0 {
		return 0, nil, nil
	}
	var filter storage.Filter
	for n := range all {
		filter.IDs = append(filter.IDs, all[n].ID)
	}
	r, err := i.store.ListDeadMessages(ctx, ListDeadMessagesParams{
		Filter: Filter{Filter: filter, Consumer: i.consumer, State: StateAny},
		Limit:  maxVersions * len(all), Payloads: true,
	})
	if err != nil {
		return 0, nil, err
	}
	rows := map[outbox.ID][]*DeadMessage{}
	for n, row := range r.Messages {
		rows[row.ID] = append(rows[row.ID], &r.Messages[n])
	}
	for n := range all {
		d := &all[n]
		for _, row := range rows[d.ID] {
			switch {
			case d.ReplayID != uuid.Nil && row.Number != 0 && supersedes(row, d):
				return n, replaced, nil // its delivery drops it, whereas a row of its own would run
			case d.ReplayID != uuid.Nil, !corrects(d, row): // for replays, see withOwnRow
			case row.Waiting(), row.Blocking && !d.Blocking, row.Number == 0:
				return n, replaced, nil
			default:
				replaced = append(replaced, row)
			}
		}
		rows[d.ID] = append(rows[d.ID], d) // it has no number
	}
	return len(all), replaced, nil
}

// checkWritten returns errRowChanged if a message that has just been stored corrects its row.
// Another delivery then wrote the row after findCorrected, so the message must be redelivered.
func (i *Inbox[Tx]) checkWritten(ctx context.Context, all ...DeadMessage) error {
	storable, replaced, err := i.findCorrected(ctx, all)
	if err == nil && (storable < len(all) || len(replaced) > 0) {
		return errRowChanged
	}
	return err
}

// removeParked deletes parked messages without recording their events as handled. Stores can do
// that only with a message that blocks its key, so each is first marked as one.
func (i *Inbox[Tx]) removeParked(ctx context.Context, tx Tx, rows ...*DeadMessage) error {
	if err := i.checkRows(ctx, tx, rows...); err != nil || len(rows) == 0 {
		return err
	}
	var change ChangeHeldParams
	for _, row := range rows {
		d := *row
		d.Blocking = true
		_, err := i.store.AddDeadMessage(ctx, tx, AddDeadMessageParams{Dead: asStored(d)})
		if err != nil {
			return err
		}
		change.Delete = append(change.Delete, row.Number)
	}
	_, err := i.store.ChangeHeld(ctx, tx, change)
	return err
}
