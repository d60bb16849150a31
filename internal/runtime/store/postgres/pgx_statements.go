package postgres

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgxtx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// With pgx, the statements of a service's queries.sql can share a round trip with others. Their
// functions then run on a recorder, and the store sends what they would have sent.

// recorder is an outboxdb.DBTX that keeps a statement instead of sending it.
type recorder struct {
	outboxdb.DBTX // nil, since only Exec is called
	text          string
	args          []any
}

// Exec implements outboxdb.DBTX.
func (r *recorder) Exec(_ context.Context, text string, args ...any) (pgconn.CommandTag, error) {
	r.text, r.args = text, args
	return pgconn.CommandTag{}, nil
}

// textOf returns the statement that a query without results sends.
func textOf(c *Catalogue, run func(context.Context, *queries)) string {
	var r recorder
	run(context.Background(), outboxdb.New(&r, c.sql))
	return r.text
}

func inboxStatements(c *Catalogue) pgxtx.Inbox {
	return pgxtx.Inbox{
		Service: c.settings.Service, PlanRead: outboxdb.PlanRead, LockEvents: c.sql.LockEvents,
		FindHandled: c.sql.FindHandled, FindHolds: c.sql.FindHolds,
		ClaimFresh: textOf(c, func(ctx context.Context, db *queries) {
			_, _ = db.ClaimFresh(ctx, outboxdb.ClaimFreshParams{})
		}),
		RecordEvent: textOf(c, func(ctx context.Context, db *queries) {
			_ = db.RecordEvent(ctx, outboxdb.RecordEventParams{})
		}),
	}
}

func keyStatements(c *Catalogue) pgxtx.Keys {
	return pgxtx.Keys{
		Lock: c.sql.LockKey, Read: c.sql.ReadKey, Probe: c.sql.ProbeKey,
		DeleteExpired: c.sql.DeleteExpiredKey, RestorePlanner: outboxdb.RestoreKeyPlanner,
		Insert: textOf(c, func(ctx context.Context, db *queries) {
			_, _ = db.InsertKey(ctx, outboxdb.InsertKeyParams{})
		}),
	}
}

// eventInsert implements pgxtx.Insert. The stores of one catalogue have equal values.
type eventInsert struct{ sql *outboxdb.Statements }

// Statement implements pgxtx.Insert.
func (e eventInsert) Statement(rows []storage.Row, placed bool) (string, []any) {
	var r recorder
	_ = insertRows(context.Background(), outboxdb.New(&r, e.sql), rows, placed)
	return r.text, r.args
}

func (p *pgxPool) insertTogether(
	ctx context.Context, untyped transaction, rows []storage.Row,
) (done bool, err error) {
	tx, insert := untyped.(pgx.Tx), eventInsert{p.s.sql}
	if pgxtx.Defer(tx, insert, rows) {
		return true, nil
	}
	if !slices.ContainsFunc(rows, func(r storage.Row) bool { return r.Due.Delayed() }) {
		return false, nil
	}

	batch := &pgx.Batch{} // each delayed event needs a statement
	for i := range rows {
		statement, args := insert.Statement(rows[i:i+1], false)
		batch.Queue(statement, args...)
	}
	return true, tx.SendBatch(ctx, batch).Close()
}

// QueueEvents adds the inserts of encoded events to batch, and wakes the relay.
func QueueEvents(ctx context.Context, s *Store, batch *pgx.Batch, rows []storage.Row) {
	for i := range rows {
		statement, args := eventInsert{s.sql}.Statement(rows[i:i+1], false)
		pgxtx.Queue(ctx, batch, statement, args)
	}
	adapter.Enqueued(&s.doorbell, nil, rows)
}
