package operation

import (
	"context"
	"errors"
	"slices"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/internal/features"
	"github.com/outboxgen/outboxgen/runtime/internal/handlertx"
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
	AwaitHandler(context.Context, inbox.DeadMessage) (applied bool, _ error)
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
		if err != nil { // a handler may still be running, so the holds are left to the consumer
			return n, err
		}
		// Once the messages have left, repeating an interrupted command would not find them.
		return n, keys.DeleteEmptyHolds(context.WithoutCancel(ctx), held)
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

// parkMessages parks messages, and waits for the handlers that were running for them. It deletes
// the messages whose events have been applied, and does not count them. A consumer would delete
// them only at the end of a page.
func parkMessages(ctx context.Context, o storage.Operator, rows []Row) (int, error) {
	store := o.(inbox.Operator)
	messages, err := messagesOf(ctx, store, rows)
	if err != nil {
		return 0, err
	}
	r, err := store.ParkWaitingMessages(ctx,
		inbox.WaitingMessagesParams{Numbers: column(rows, number)})
	if err != nil || r.Changed == 0 {
		return r.Changed, err
	}
	applied, err := findApplied(ctx, o, messages)
	if len(applied) > 0 && err == nil {
		_, err = store.DiscardDeadMessages(ctx, inbox.DiscardDeadMessagesParams{Numbers: applied})
	}
	if errors.Is(err, storage.ErrUnsupported) || handlertx.IsDenied(err) {
		err = nil // the consumer removes them
	}
	return max(0, r.Changed-len(applied)), err
}

// findApplied returns the numbers of the messages whose events have been applied, once none of the
// messages is being handled. A consumer applies each series in order, so the search ends at the
// first message of a series that is neither running nor applied.
func findApplied(
	ctx context.Context, o storage.Operator, messages []inbox.DeadMessage,
) (applied []int64, _ error) {
	type series struct {
		messageKey
		topic     string
		isWaiting bool
	}
	hasEnded := map[series]bool{}
	for _, m := range messages {
		s := series{keyOf(&m), m.Topic, m.Blocking}
		if !parkable(m) || hasEnded[s] {
			continue
		}
		isApplied, err := awaitHandler(ctx, o, m)
		if err != nil {
			return applied, err
		}
		hasEnded[s] = !isApplied
		if isApplied {
			applied = append(applied, m.Number)
		}
	}
	return applied, nil
}

// awaitHandler cannot wait in a store that declares no consumers.
func awaitHandler(ctx context.Context, o storage.Operator, m inbox.DeadMessage) (bool, error) {
	if keys := keeperOf(o); keys != nil {
		return keys.AwaitHandler(ctx, m)
	}
	claims := features.Of(o).Claims
	if claims == nil {
		return false, nil
	}
	r, err := claims.Handled(ctx, inbox.HandledParams{Consumer: m.Consumer, Event: m.RecordID()})
	return r.Handled, err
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
