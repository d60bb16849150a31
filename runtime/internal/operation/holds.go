package operation

import (
	"context"
	"errors"
	"slices"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/internal/features"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

var (
	discardAndRelease = releasingKeys(discardMessages)
	parkAndRelease    = releasingKeys(parkMessages)
)

// applyFunc is the type of Change.Apply.
type applyFunc = func(context.Context, storage.Operator, []Row) (int, error)

// keeper is implemented by inbox.Inbox.
type keeper interface {
	DeleteEmptyHolds(context.Context, []inbox.DeadMessage) error
	ReserveKeys(ctx context.Context, messages []inbox.DeadMessage, reserved bool) error
}

// releasingKeys extends a change that takes messages out of their holds, so that it deletes the
// holds that it empties. A running consumer would do that too, but the messages' consumer may have
// been stopped or removed.
func releasingKeys(apply applyFunc) applyFunc {
	return func(ctx context.Context, o storage.Operator, rows []Row) (int, error) {
		keys := keeperOf(o)
		if keys == nil {
			return apply(ctx, o, rows)
		}
		held, err := messagesOf(ctx, o.(inbox.Operator), rows)
		if err != nil {
			return 0, err
		}
		held = slices.DeleteFunc(held, func(m inbox.DeadMessage) bool { return !m.Blocking })
		n, err := apply(ctx, o, rows)
		if n > 0 || err == nil {
			// Once the messages have left, repeating an interrupted command would not find them.
			err = errors.Join(err, keys.DeleteEmptyHolds(context.WithoutCancel(ctx), held))
		}
		return n, err
	}
}

// keeperOf returns any inbox of a generated store, or nil if the store declares none.
func keeperOf(o storage.Operator) keeper {
	for _, c := range features.Of(o).Consumers() {
		if keys, ok := c.Inbox.(keeper); ok {
			return keys
		}
	}
	return nil
}

// removeApplied deletes the messages of those rows whose events have been applied, and counts them.
// A consumer deletes such messages only at the end of a page, and a command must not report them as
// parked or discarded. They are the first of their key, so the others need no lookup.
func removeApplied(ctx context.Context, o inbox.Operator, rows []Row) (int, error) {
	store, ok := o.(interface {
		Handled(context.Context, inbox.HandledParams) (inbox.HandledResult, error)
	})
	if !ok {
		return 0, nil
	}
	messages, err := messagesOf(ctx, o, rows)
	if err != nil {
		return 0, err
	}
	var applied []int64
	isPending := map[messageKey]bool{}
	for _, m := range messages {
		key := messageKey{consumer: m.Consumer, key: m.Key}
		if m.Key != "" && isPending[key] {
			continue
		}
		r, err := store.Handled(ctx, inbox.HandledParams{Consumer: m.Consumer, Event: m.RecordID()})
		if err != nil {
			return 0, err
		}
		isPending[key] = !r.Handled
		if r.Handled {
			applied = append(applied, m.Number)
		}
	}
	if len(applied) > 0 {
		_, err = o.DiscardDeadMessages(ctx, inbox.DiscardDeadMessagesParams{Numbers: applied})
	}
	return len(applied), err
}

// messagesOf returns the messages of those rows that are still stored, in order.
func messagesOf(
	ctx context.Context, o inbox.Operator, rows []Row,
) (all []inbox.DeadMessage, _ error) {
	if len(rows) == 0 {
		return nil, nil
	}
	numbers := column(rows, number)
	slices.Sort(numbers)
	p := inbox.ListDeadMessagesParams{
		Filter: inbox.Filter{Filter: storage.Filter{IDs: column(rows, id)}, State: inbox.StateAny},
		After:  numbers[0] - 1, Limit: len(rows),
	}
	for {
		page, err := o.ListDeadMessages(ctx, p)
		for _, m := range page.Messages {
			p.After = m.Number
			if _, selected := slices.BinarySearch(numbers, m.Number); selected {
				all = append(all, m)
			}
		}
		if err != nil || len(page.Messages) < p.Limit || p.After >= numbers[len(numbers)-1] {
			return all, err
		}
	}
}

// withOtherVersions returns the numbers of the rows, and of those other versions of their events
// that wait for the same consumer.
func withOtherVersions(ctx context.Context, o storage.Operator, rows []Row) ([]int64, error) {
	selected := map[int64]bool{}
	for _, row := range rows {
		selected[row.Seq] = true
	}
	events, versions := map[messageKey]bool{}, map[messageKey][]int64{}
	s := Selection{Filter: storage.Filter{IDs: column(rows, id)}, MessageState: inbox.StateAny}
	_, err := messagesWhere(ctx, o, s, func(m inbox.DeadMessage) bool {
		event := messageKey{consumer: m.Consumer, event: m.ID}
		if selected[m.Number] {
			events[event] = true
		} else if m.Blocking {
			versions[event] = append(versions[event], m.Number)
		}
		return false
	})
	numbers := column(rows, number)
	for event := range events {
		numbers = append(numbers, versions[event]...)
	}
	return numbers, err
}
