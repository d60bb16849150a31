package postgres

import (
	"context"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Insert adds rows in order, several at a time where possible. It avoids COPY, which PostgreSQL
// refuses under row-level security.
func (s *engine) Insert(ctx context.Context, tx any, rows []storage.Row) error {
	if done, err := s.pool.insertTogether(ctx, tx, rows); done {
		return err
	}

	db := s.queriesIn(tx)
	for len(rows) > 0 {
		n := bulk(rows)
		if err := insertRows(ctx, db, rows[:n]); err != nil {
			return err
		}
		rows = rows[n:]
	}
	return nil
}

// insertRows inserts rows with one statement. Only a single row may be delayed.
func insertRows(ctx context.Context, db operations, rows []storage.Row) error {
	switch p := paramsOf(rows, false).(type) {
	case query.InsertEventParams:
		return db.InsertEvent(ctx, p)
	case query.InsertDelayedParams:
		return db.InsertDelayed(ctx, p)
	case query.InsertEventWithPolicyParams:
		return db.InsertEventWithPolicy(ctx, p)
	default:
		return db.InsertEvents(ctx, p.(queries.InsertEventsParams))
	}
}

// eventInsert implements pgxtx.Insert. The stores of one catalogue have equal values.
type eventInsert struct{ sql *queries.Statements }

// Statement returns what insertRows would send, so that it can share a round trip with others.
func (e eventInsert) Statement(rows []storage.Row, placed bool) query.Statement {
	switch p := paramsOf(rows, placed).(type) {
	case query.InsertEventParams:
		return e.sql.InsertEvent(p)
	case query.InsertDelayedParams:
		return e.sql.InsertDelayed(p)
	case query.InsertEventWithPolicyParams:
		return e.sql.InsertEventWithPolicy(p)
	default:
		return e.sql.InsertEvents(p.(queries.InsertEventsParams))
	}
}

func insertColumns(rows []storage.Row) (q queries.InsertEventsParams) {
	q.Validated = true
	for _, row := range rows {
		q.Validated = q.Validated && isValid(&row)
		r := row
		r.Headers = sqlstore.TimedHeaders(&row)
		if r.Headers == nil {
			r.Headers = []byte{}
		}
		q.Shards, q.Ids = append(q.Shards, r.Shard), append(q.Ids, r.ID)
		q.Types, q.Versions = append(q.Types, r.Type), append(q.Versions, r.Version)
		q.Topics, q.Keys = append(q.Topics, r.Topic), append(q.Keys, r.Key)
		q.Payloads, q.Headers = append(q.Payloads, r.Payload), append(q.Headers, r.Headers)
		q.ContentTypes = append(q.ContentTypes, r.ContentType)
		q.Causes = append(q.Causes, row.CausationID)
		q.Policies = append(q.Policies, row.Policy)
	}
	return q
}

// paramsOf returns the parameters of the statement that suits rows. Unless placed is set, the
// server gives an ordered event its position at the commit.
func paramsOf(rows []storage.Row, placed bool) any {
	if len(rows) > 1 {
		q := insertColumns(rows)
		q.Placed = placed
		return q
	}

	r := &rows[0]
	p := sqlstore.InsertParams(*r)
	p.Validated = isValid(r)
	p.Placed = placed || !eventstore.IsOrdered(r)
	p.Headers = sqlstore.TimedHeaders(r)
	switch {
	case !r.Due.Delayed() && !r.IsIDChosen:
		return p
	case r.Due.Delayed() && !r.Due.Holds:
		return sqlstore.DelayedParams(p, r.Due)
	default:
		return sqlstore.PolicyParams(p, r.Due)
	}
}

// isValid reports whether an encoded row meets the table's rules, so that the server need not check
// it. Encoding has checked all but the event's type, which a hand-written event may get wrong.
func isValid(r *storage.Row) bool {
	const letters = "abcdefghijklmnopqrstuvwxyz"
	startsWithLetter := strings.IndexAny(r.Type, letters) == 0
	isName := startsWithLetter && strings.Trim(r.Type, letters+"0123456789_.") == ""
	return isName && len(r.Type) <= 100 && r.Version > 0 && r.Topic != ""
}

// bulk returns how many of the first rows, at least one, PostgreSQL inserts with one statement.
func bulk(rows []storage.Row) int {
	const mostRows, mostBytes = 5000, 4 << 20
	size := 0
	for n, r := range rows {
		size += len(r.Payload) + len(r.Headers)
		if r.Due.Delayed() || n == mostRows || size > mostBytes {
			return max(n, 1)
		}
	}
	return len(rows)
}

func (s *engine) ListOwn(ctx context.Context, tx any, newest int64) ([]eventstore.Item, error) {
	return s.ListVisible(ctx, s.In(tx), newest)
}
