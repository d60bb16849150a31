package portable

import (
	"context"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

// EnqueueDue implements eventstore.Relay.
func (s Store) EnqueueDue(
	ctx context.Context, p eventstore.EnqueueDueParams,
) (result eventstore.EnqueueDueResult, err error) {
	// Usually nothing is due.
	due, err := s.engine.Reads().ListDueKeys(ctx, query.ListDueKeysParams{Since: p.Since, Count: 1})
	if err == nil && len(due) > 0 {
		err = s.engine.Transact(ctx, func(db Queries) error {
			result, err = enqueueDue(ctx, db, p)
			return err
		})
	}
	if err != nil {
		return eventstore.EnqueueDueResult{},
			s.failed("outbox: enqueue delayed events", err)
	}
	return result, nil
}

func enqueueDue(
	ctx context.Context, db Queries, p eventstore.EnqueueDueParams,
) (eventstore.EnqueueDueResult, error) {
	if mine, err := db.TakeTurn(ctx, "delayed"); !mine {
		return eventstore.EnqueueDueResult{}, err
	}
	rows, err := db.ListDueKeys(ctx,
		query.ListDueKeysParams{Since: p.Since, Count: int64(p.Skip + p.Limit)})
	if err != nil {
		return eventstore.EnqueueDueResult{}, err
	}
	free, err := db.LockDelayed(ctx, convert.Map(rows[min(p.Skip, len(rows)):],
		func(r *query.ListDueKeysRow) int64 { return r.Number }))
	slices.Sort(free)
	var due []int64
	held := map[string]bool{}
	for _, r := range rows {
		if _, movable := slices.BinarySearch(free, r.Number); !movable {
			held[r.Key] = r.Key != ""
		} else if !held[r.Key] {
			due = append(due, r.Number)
		}
	}
	if err == nil {
		err = db.CopyFromDelayed(ctx, due)
	}
	if err == nil {
		err = db.DeleteDelayed(ctx, due)
	}
	return eventstore.EnqueueDueResult{Enqueued: len(due), Left: len(rows) - len(due)}, err
}
