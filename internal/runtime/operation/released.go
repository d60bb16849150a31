package operation

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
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
// dead letter. The stored message must stay as it is until that dead letter is deleted, because a
// consumer would skip the replayed dead letter of a parked message.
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
			for _, id := range rowIDs(&m) {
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

// rowIDs returns the ids of the outbox's rows that can deliver a message: its event and its copy.
func rowIDs(m *inboxstore.DeadMessage) []outbox.ID {
	return []outbox.ID{m.ID, relayed.CopyID(m.RecordID(), m.Consumer)}
}

// ParkReleasedBefore prepares a purge of the dead letters that died before a time.
func ParkReleasedBefore(ctx context.Context, o *parts.Store, before time.Time) error {
	return parkReleased(ctx, o, storage.Filter{Before: before}, anyEvent)
}

// parkReleased stores the correction of ListMessages for the selected dead letters, which are about
// to be deleted. Nothing would show afterwards that their messages have stopped blocking.
func parkReleased(
	ctx context.Context, o *parts.Store, f storage.Filter,
	isSelected func(*eventstore.EventStatus) bool,
) error {
	if o.Inbox == nil {
		return nil
	}

	p := eventstore.FindEventsParams{State: eventstore.StateDead, Filter: f, Limit: BatchSize}
	err := EachPage(ctx, o, p, func(page []eventstore.EventStatus) (bool, error) {
		letters := slices.DeleteFunc(slices.Clone(page),
			func(e eventstore.EventStatus) bool { return e.Blocking || !isSelected(&e) })
		numbers, err := findReleased(ctx, o, letters)
		if err == nil && len(numbers) > 0 {
			_, err = o.Inbox.ParkUnheldMessages(ctx,
				consumerstore.WaitingMessagesParams{Numbers: numbers})
		}
		return true, err
	})
	if handlertx.IsDenied(err) { // the role may still delete dead letters
		return nil
	}
	return err
}

// findReleased returns the numbers of the blocked messages that the dead letters have delivered. It
// leaves out a message whose id also belongs to a pending row, which then holds the key.
func findReleased(
	ctx context.Context, o *parts.Store, letters []eventstore.EventStatus,
) ([]int64, error) {
	if len(letters) == 0 {
		return nil, nil
	}
	isLetter, events := map[outbox.ID]bool{}, make([]outbox.ID, len(letters))
	for n, letter := range letters {
		isLetter[letter.ID], events[n] = true, letter.ID
		if origin, isCopy := relayed.OriginOf(&letter.Message); isCopy {
			events[n] = origin.ID
		}
	}

	released := map[outbox.ID][]int64{} // by the id of the dead letter
	_, err := messagesWhere(ctx, o, Selection{IDs: events}, func(m inboxstore.DeadMessage) bool {
		for _, id := range rowIDs(&m) {
			if m.Blocking && isLetter[id] {
				released[id] = append(released[id], m.Number)
			}
		}
		return false
	})
	if err != nil || len(released) == 0 {
		return nil, err
	}

	f := storage.Filter{IDs: slices.Collect(maps.Keys(released))}
	err = EachEvent(ctx, o, eventstore.StatePending, f,
		func(e *eventstore.EventStatus) { delete(released, e.ID) })
	return slices.Concat(slices.Collect(maps.Values(released))...), err
}
