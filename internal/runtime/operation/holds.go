package operation

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/declared"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
)

var (
	discardAndRelease = releasingKeys(discardMessages)
	parkAndRelease    = releasingKeys(parkMessages)
)

// finishTimeout is how long a batch may continue after its command has been interrupted.
const finishTimeout = 20 * time.Second

// applyFunc is the type of Change.Apply.
type applyFunc = func(context.Context, *parts.Store, []Row) (int, error)

// notBegun is the error of a batch that has changed nothing, so its keys can be released.
type notBegun struct{ error }

func (e notBegun) Unwrap() error { return e.error }

// releasingKeys extends a change that takes messages out of their holds, so that it deletes the
// holds that it empties. A running consumer would do that too, but the messages' consumer may have
// been stopped or removed. If the command is interrupted, a batch that has begun is finished,
// because its keys would otherwise have to stay reserved.
func releasingKeys(
	apply func(context.Context, *parts.Store, []Row, []inboxstore.DeadMessage) (int, error),
) applyFunc {
	return func(ctx context.Context, o *parts.Store, rows []Row) (int, error) {
		messages, err := messagesOf(ctx, o.Inbox, rows)
		if err != nil {
			return 0, notBegun{err}
		}
		ctx, cancel := outlast(ctx, finishTimeout)
		defer cancel()
		n, err := apply(ctx, o, rows, messages)
		keys := reserverOf(o)
		if err != nil || keys == nil { // a handler may still run, so the consumer deletes the holds
			return n, err
		}
		held := slices.DeleteFunc(messages,
			func(m inboxstore.DeadMessage) bool { return !m.Blocking })
		// Once the messages have left, repeating an interrupted command would not find them.
		err = keys.DeleteEmptyHolds(context.WithoutCancel(ctx), held)
		if errors.Is(err, context.DeadlineExceeded) {
			// A busy database can be slow to pass over the rows of a large key. The change itself
			// has succeeded, so the holds are left to the consumer.
			return n, nil
		}
		return n, err
	}
}

// outlast returns a context that ends some time after its parent is cancelled, or at the parent's
// deadline.
func outlast(parent context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	var cancel context.CancelFunc
	ctx := context.WithoutCancel(parent)
	if deadline, ok := parent.Deadline(); ok {
		ctx, cancel = context.WithDeadline(ctx, deadline)
	} else {
		ctx, cancel = context.WithCancel(ctx)
	}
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

// reserverOf returns the commands of any inbox of a generated store, or nil if it declares none.
func reserverOf(o *parts.Store) *inbox.Commands {
	for _, c := range declared.Consumers(o) {
		if commands := declared.CommandsOf(c.Inbox); commands != nil {
			return commands
		}
	}
	return nil
}

// messagesOf returns the messages of those rows that are still stored, in order.
func messagesOf(
	ctx context.Context, o consumerstore.Store, rows []Row,
) (all []inboxstore.DeadMessage, _ error) {
	rows = slices.Clone(rows)
	sortRows(rows)
	for some := range slices.Chunk(rows, BatchSize) { // MySQL limits the length of a filter
		numbers := column(some, number)
		p := inboxstore.ListDeadMessagesParams{After: numbers[0] - 1, Limit: len(some)}
		p.Filter.IDs, p.Filter.State = column(some, id), inboxstore.StateAny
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
func withOtherVersions(ctx context.Context, o *parts.Store, rows []Row) ([]int64, error) {
	selected := map[int64]bool{}
	for _, row := range rows {
		selected[row.Seq] = true
	}
	events, versions := map[messageKey]bool{}, map[messageKey][]int64{}
	s := Selection{IDs: column(rows, id), MessageState: inboxstore.StateAny}
	_, err := messagesWhere(ctx, o, s, func(m inboxstore.DeadMessage) bool {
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
