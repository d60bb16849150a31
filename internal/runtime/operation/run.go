package operation

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
)

// BatchSize is how many rows are changed in one transaction. Each transaction waits for the disk,
// so smaller batches take longer.
const BatchSize = 5000

// recordTimeout limits a write to the audit log.
const recordTimeout = 10 * time.Second

// Entry is an entry in the audit log.
type Entry struct {
	eventstore.Action
	Store *parts.Store
}

// Add records that n more rows were changed or shown, even if ctx has ended.
func (e *Entry) Add(ctx context.Context, n int) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	e.Events += n
	_, err := e.Store.RecordAction(ctx, eventstore.RecordActionParams{Action: e.Action})
	return err
}

// Step changes at most limit rows. It returns how many it changed, and whether more remain.
type Step func(ctx context.Context, limit int) (changed int, more bool, err error)

// Step returns a Step that applies the change to the rows that selectAll returns, and the keys
// that it reserves meanwhile. It selects all its rows before it changes any. Rows that match later,
// such as a replayed event that dies again, are left alone whatever the clock says.
func (c Change) Step(
	o *parts.Store, selectAll func(context.Context) ([]Row, error),
) (Step, *Keys) {
	k := &Keys{change: c, store: o}
	var rows []Row
	return func(ctx context.Context, limit int) (n int, more bool, err error) {
		if rows == nil {
			if rows, err = selectAll(ctx); err != nil || len(rows) == 0 {
				return 0, false, err
			}
			sortRows(rows)
			sortByKey(rows)
			k.rest = rows
		}
		batch := rows[:wholeUnits(rows, min(limit, len(rows)))]
		rows = rows[len(batch):]
		n, err = k.apply(ctx, batch)
		return n, len(rows) > 0, err
	}, k
}

// wholeUnits extends a batch of the first rows until it splits no event's versions and no key. If
// a command ended after parking half of a key's messages, their replay would overtake the others.
// A discard may split a large key, so that its progress is recorded. Rows of other keys can lie
// between the versions, so it looks some way ahead.
func wholeUnits(rows []Row, size int) int {
	const reach = 64
	for next := size; next < min(len(rows), size+reach); next++ {
		isSameEvent := func(r Row) bool { return r.Event == rows[next].Event }
		isSameKey := rows[next].key != messageKey{} && rows[next].key == rows[size-1].key
		if isSameKey && (size < 2*BatchSize || !rows[next].isDiscarded) ||
			slices.ContainsFunc(rows[max(0, size-reach):size], isSameEvent) {
			size = next + 1
		}
	}
	return size
}

// Run calls next until no rows remain, changing at most rate rows a second on average unless rate
// is 0. After each batch it updates the entry and calls progress. Keys may be nil.
func (e *Entry) Run(ctx context.Context, next Step, keys *Keys, rate int, progress func()) error {
	keys = cmp.Or(keys, new(Keys))
	defer keys.release(ctx)
	limit, began, before := BatchSize, time.Now(), e.Events
	if rate > 0 {
		limit = min(BatchSize, max(1, rate/4))
	}
	for {
		n, more, err := next(ctx, limit)
		if n > 0 {
			err = errors.Join(err, e.Add(ctx, n))
		}
		if err != nil {
			return err
		}
		progress()
		var delay time.Duration
		if rate > 0 {
			due := time.Duration(e.Events-before) * time.Second / time.Duration(rate)
			delay = due - time.Since(began)
		}
		if !more { // the delay then only separates this change from the command's next one
			_ = keys.wait(ctx, min(delay, time.Second))
			return nil
		}
		if err := keys.wait(ctx, delay); err != nil {
			return err
		}
	}
}
