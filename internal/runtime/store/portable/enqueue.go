package portable

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// InsertOne inserts an event with the statement for its kind.
func InsertOne(ctx context.Context, db query.Common, r storage.Row) error {
	p := sqlstore.InsertParams(r)
	switch {
	case !r.Due.Delayed() && !r.IsIDChosen:
		return db.InsertEvent(ctx, p)
	case r.Due.Delayed() && !r.Due.Holds:
		return db.InsertDelayed(ctx, sqlstore.DelayedParams(p, r.Due))
	}
	p.Headers = sqlstore.TimedHeaders(&r)
	return db.InsertEventWithPolicy(ctx, sqlstore.PolicyParams(p, r.Due))
}
