package operation

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/internal/features"
	"github.com/outboxgen/outboxgen/runtime/internal/handlertx"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

var (
	discardAndRelease = releasingKeys(discardMessages)
	parkAndRelease    = releasingKeys(parkMessages)
)

// finishTimeout is how long a batch may continue after its command has been interrupted.
const finishTimeout = 30 * time.Second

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
// been stopped or removed. If the command is interrupted, the batch is finished, because its keys
// would otherwise have to stay reserved.
func releasingKeys(apply applyFunc) applyFunc {
	return func(command context.Context, o storage.Operator, rows []Row) (int, error) {
		ctx, cancel := outlast(command, finishTimeout)
		defer cancel()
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

// outlast returns a context that ends some time after its parent.
func outlast(parent context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(parent))
	stop := context.AfterFunc(parent, func() {
		select {
		case <-time.After(d):
			cancel()
		case <-ctx.Done():
		}
	})
	return ctx, func() {
		stop()
		cancel()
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

// discardMessages first parks the messages that a consumer may be running. A discard has to wait
// for a running handler, and parking cancels one that hangs.
//
// Another command can replay a parked message at any time, and parked messages have no reservation.
// The first round therefore skips replays, and a second one reserves their keys and parks them.
func discardMessages(ctx context.Context, o storage.Operator, rows []Row) (discarded int, _ error) {
	var replayed []messageKey
	rows, keys := slices.Clone(rows), Keys{store: o}
	for round := 1; round <= 2 && discarded < len(rows); round++ {
		added, err := addKeys(ctx, o, rows)
		if err == nil {
			replayed = append(replayed, added...)
			err = keys.reserve(ctx, added, true)
		}
		if err == nil {
			err = parkActive(ctx, o, rows)
		}
		if err != nil {
			return discarded, err
		}
		for some := range slices.Chunk(column(rows, number), 2*BatchSize) {
			r, err := o.(inbox.Operator).DiscardDeadMessages(ctx,
				inbox.DiscardDeadMessagesParams{Numbers: some, SkipReplays: round == 1})
			discarded += r.Discarded
			if err != nil {
				return discarded, err
			}
		}
	}
	return discarded, keys.reserve(context.WithoutCancel(ctx), replayed, false)
}

// parkActive parks the rows that a consumer may run, if the store and the database's role can.
func parkActive(ctx context.Context, o storage.Operator, rows []Row) error {
	active := slices.DeleteFunc(slices.Clone(rows),
		func(r Row) bool { return r.key == messageKey{} })
	if len(active) == 0 {
		return nil
	}
	_, err := parkMessages(ctx, o, active)
	if errors.Is(err, storage.ErrUnsupported) || handlertx.IsDenied(err) {
		return nil
	}
	return err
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
	rows = slices.Clone(rows)
	sortRows(rows)
	for some := range slices.Chunk(rows, BatchSize) { // MySQL limits the length of a filter
		numbers := column(some, number)
		p := inbox.ListDeadMessagesParams{After: numbers[0] - 1, Limit: len(some)}
		p.Filter.IDs, p.Filter.State = column(some, id), inbox.StateAny
		for more := true; more; {
			page, err := o.ListDeadMessages(ctx, p)
			if err != nil {
				return nil, err
			}
			for _, m := range page.Messages {
				p.After = m.Number
				if _, selected := slices.BinarySearch(numbers, m.Number); selected {
					all = append(all, m)
				}
			}
			more = len(page.Messages) == p.Limit && p.After < numbers[len(numbers)-1]
		}
	}
	return all, nil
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
