package waiting

import (
	"context"
	"maps"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// The dead inbox has one row per event and version. If a replay occupies it, another replay of that
// eventOf is stored under its replay id, with the event's id in this header. It is a stored format.
const eventHeader = "outboxgen-event"

// withOwnRow returns d in a form that does not replace another dead replay of its event, or a
// waiting message. A waiting replay shares no row, since it has its own place in its key.
func (w *Store[Tx]) withOwnRow(ctx context.Context, d DeadMessage) (DeadMessage, error) {
	if d.RecordID() == d.ID {
		return d, nil
	}
	filter := storage.Filter{IDs: []outbox.ID{d.ID, d.ReplayID}, Version: d.Version}
	r, err := w.db.ListDeadMessages(ctx, ListDeadMessagesParams{
		Filter: Filter{Filter: filter, Consumer: w.consumer, State: StateAny}, Limit: 2,
	})
	own := d.Waiting()
	for _, row := range r.Messages {
		if row.ReplayID == d.ReplayID {
			own = row.ID == d.ReplayID
			break
		}
		own = own || row.ReplayID != uuid.Nil || row.Waiting()
	}
	if own {
		headers := map[string]string{}
		maps.Copy(headers, d.Headers)
		headers[eventHeader] = d.ID.String()
		d.ID, d.Headers = d.ReplayID, headers
	}
	return d, err
}

// eventOf returns the message for the handler, undoing withOwnRow.
func eventOf(d DeadMessage) *outbox.Message {
	if id, err := uuid.Parse(d.Headers[eventHeader]); err == nil && d.ID == d.ReplayID {
		d.ID, d.Headers = id, maps.Clone(d.Headers)
		delete(d.Headers, eventHeader)
	}
	return &d.Message
}
