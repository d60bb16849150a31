package operation

import (
	"context"
	"maps"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// ListMessages lists a page of messages for an operator to read. The store must be an
// consumerstore.Store.
//
// Without a broker, the outbox's row holds a blocked message's key, and the consumer does not learn
// that events park has released it. ListMessages therefore clears Blocking if that row has become a
// dead letter. The stored message must stay as it is, because a consumer would skip the replayed
// dead letter of a parked message.
func ListMessages(
	ctx context.Context, o *parts.Store, p inboxstore.ListDeadMessagesParams,
) (inboxstore.ListDeadMessagesResult, error) {
	page, err := o.Inbox.ListDeadMessages(ctx, p)
	ClearReleased(ctx, o, page.Messages)
	return page, err
}

// ClearReleased makes the correction that ListMessages describes.
func ClearReleased(ctx context.Context, o *parts.Store, messages []inboxstore.DeadMessage) {
	blocked := map[outbox.ID][]*inboxstore.DeadMessage{} // by the id of the event, and of its copy
	for i, m := range messages {
		if m.Blocking && !m.Waiting() {
			for _, id := range []outbox.ID{m.ID, relayed.CopyID(m.RecordID(), m.Consumer)} {
				blocked[id] = append(blocked[id], &messages[i])
			}
		}
	}
	if len(blocked) == 0 {
		return
	}

	// A role that may not read dead letters can still list messages, so an error is ignored.
	f := storage.Filter{IDs: slices.Collect(maps.Keys(blocked))}
	_ = EachEvent(ctx, o, eventstore.StateDead, f, func(letter *eventstore.EventStatus) {
		for _, m := range blocked[letter.ID] {
			m.Blocking = letter.Blocking
		}
	})
}
