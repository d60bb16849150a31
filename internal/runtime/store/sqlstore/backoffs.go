package sqlstore

import (
	"context"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

// ReadBackoffs implements consumerstore.Store.
func (s inbox) ReadBackoffs(
	ctx context.Context, tx any, h consumerstore.Hold,
) ([]consumerstore.Backoff, error) {
	db := s.db
	if tx != nil {
		db = s.engine.In(tx)
	}
	rows, err := db.ListBackoffs(ctx, query.ListBackoffsParams{Consumer: h.Consumer, Hold: h.ID})
	return convert.Map(rows, func(r *query.ListBackoffsRow) consumerstore.Backoff {
		return consumerstore.Backoff{
			Head: r.Head, Failures: r.Failures, Topic: r.Topic, KeyTenant: r.KeyTenant,
			Remaining: time.Duration(r.RemainingUs) * time.Microsecond,
		}
	}), s.failed("inbox: read the backoffs of a hold", err)
}

// SaveBackoff implements consumerstore.Store.
func (s inbox) SaveBackoff(
	ctx context.Context, tx any, h consumerstore.Hold, b consumerstore.Backoff,
) error {
	err := s.engine.In(tx).SaveBackoff(ctx, query.SaveBackoffParams{
		Head: b.Head, Consumer: h.Consumer, Hold: h.ID, Failures: b.Failures,
		DelayUs: b.Remaining.Microseconds(),
	})
	return s.failed("inbox: save a backoff", err)
}

// hurry makes messages due that are first in their hold or have a backoff, and returns how many.
func hurry(db Queries, ctx context.Context, numbers []int64) (int64, error) {
	holds, err := db.HurryHolds(ctx, numbers)
	if err != nil {
		return 0, err
	}
	// The holds are locked before their backoffs, as in a consumer's transactions.
	if err := db.HurryHoldsOfBackoffs(ctx, numbers); err != nil {
		return 0, err
	}
	backoffs, err := db.HurryBackoffs(ctx, numbers)
	return holds + backoffs, err
}

// passedLines returns the parameter passed of ListHeldByKey.
func passedLines(keys []ordering.Key) string {
	lines := convert.Map(keys, func(k ordering.Key) string { return k.Topic + " " + k.Tenant })
	return "\n" + strings.Join(lines, "\n") + "\n"
}
