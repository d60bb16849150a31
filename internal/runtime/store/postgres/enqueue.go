package postgres

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// insert adds rows in order, several at a time where possible. It avoids COPY, which PostgreSQL
// refuses under row-level security.
func (s *Store) insert(ctx context.Context, tx transaction, rows []storage.Row) error {
	if done, err := s.pool.insertTogether(ctx, tx, rows); done {
		return err
	}

	db := s.queriesIn(tx)
	for len(rows) > 0 {
		n := adapter.Bulk(rows)
		if err := insertRows(ctx, db, rows[:n], false); err != nil {
			return err
		}
		rows = rows[n:]
	}
	return nil
}

// insertRows inserts rows with one statement. Only a single row may be delayed. Unless placed is
// set, the server gives an ordered event its position at the commit.
func insertRows(ctx context.Context, db *queries, rows []storage.Row, placed bool) error {
	if len(rows) == 1 {
		return insertOne(ctx, db, &rows[0], placed)
	}
	q := insertColumns(rows)
	q.Placed = placed
	return db.InsertEvents(ctx, q)
}

func insertColumns(rows []storage.Row) (q outboxdb.InsertEventsParams) {
	q.Validated = true
	for _, row := range rows {
		q.Validated = q.Validated && isValid(&row)
		row.Headers = adapter.TimedHeaders(&row)
		r := insertParams(row)
		if r.Headers == nil {
			r.Headers = []byte{}
		}
		q.Shards, q.Ids = append(q.Shards, r.Shard), append(q.Ids, r.ID)
		q.Types, q.Versions = append(q.Types, r.Type), append(q.Versions, r.Version)
		q.Topics, q.Keys = append(q.Topics, r.Topic), append(q.Keys, r.Key)
		q.Payloads, q.Headers = append(q.Payloads, r.Payload), append(q.Headers, r.Headers)
		q.ContentTypes = append(q.ContentTypes, r.ContentType)
		q.Causes = append(q.Causes, toID(row.CausationID))
		q.Policies = append(q.Policies, row.Policy)
	}
	return q
}

func insertOne(ctx context.Context, db *queries, r *storage.Row, placed bool) error {
	p := insertParams(*r)
	p.Validated = isValid(r)
	p.Placed = placed || !adapter.IsOrdered(r)
	if !r.Due.Delayed() && !r.IsIDChosen {
		return db.InsertEvent(ctx, p)
	}

	at := pgtype.Timestamptz{Time: r.Due.At, Valid: !r.Due.At.IsZero()}
	if r.Due.Delayed() && !r.Due.Holds {
		return db.InsertDelayed(ctx, outboxdb.InsertDelayedParams{
			Shard: p.Shard, ID: p.ID, Type: p.Type, Version: p.Version, Topic: p.Topic, Key: p.Key,
			Payload: p.Payload, ContentType: p.ContentType, Headers: adapter.TimedHeaders(r),
			CausationID: p.CausationID, Policy: p.Policy,
			DueAt: at, DelayUs: r.Due.After.Microseconds(),
		})
	}
	return db.InsertEventWithPolicy(ctx, outboxdb.InsertEventWithPolicyParams{
		Shard: p.Shard, ID: p.ID, Type: p.Type, Version: p.Version, Topic: p.Topic, Key: p.Key,
		Payload: p.Payload, ContentType: p.ContentType, Headers: adapter.TimedHeaders(r),
		CausationID: p.CausationID, Policy: p.Policy,
		DueAt: at, DelayUs: r.Due.After.Microseconds(),
		Validated: p.Validated, Placed: p.Placed,
	})
}

// isValid reports whether an encoded row meets the table's rules, so that the server need not check
// it. Encoding has checked all but the event's type, which a hand-written event may get wrong.
func isValid(r *storage.Row) bool {
	const letters = "abcdefghijklmnopqrstuvwxyz"
	startsWithLetter := strings.IndexAny(r.Type, letters) == 0
	isName := startsWithLetter && strings.Trim(r.Type, letters+"0123456789_.") == ""
	return isName && len(r.Type) <= 100 && r.Version > 0 && r.Topic != ""
}
