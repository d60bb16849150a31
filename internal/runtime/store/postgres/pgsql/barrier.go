package pgsql

import (
	"context"
	"database/sql"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgxwait"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/replication"
)

// SetBarrier makes the runtime wait for the disk and any synchronous standby before it acts on rows
// that it has read from a store. Call it before the store is used.
func (d *DB) SetBarrier(store *eventstore.Instance) {
	if d.pool != nil { // a store for unit tests has no database
		store.SetBarrier(replication.NewBarrier(barrierDriver{d}))
	}
}

// barrierDriver implements replication.Driver.
type barrierDriver struct{ db *DB }

func (d barrierDriver) Query(ctx context.Context, query string) (string, error) {
	result, err := d.run(ctx, Statement{SQL: query, Query: true})
	return result.Value, err
}

func (d barrierDriver) Exec(ctx context.Context, statements string) (int64, error) {
	result, err := d.run(ctx, Statement{SQL: statements})
	return result.Rows, err
}

func (d barrierDriver) run(ctx context.Context, s Statement) (r pgxwait.Result, _ error) {
	conn, err := d.db.Acquire(ctx)
	if err != nil {
		return r, err
	}
	defer conn.Release()

	if native, ok := d.db.identify(conn.Raw()).(interface{ PgConn() *pgconn.PgConn }); ok {
		return pgxwait.Run(ctx, native.PgConn(), s.SQL)
	}

	// Other drivers do not show the server's warnings.
	results, err := conn.sendEach(ctx, []Statement{s})
	if err != nil {
		return r, err
	}
	if s.Query {
		err = Scan(results[0].Rows[0], &r.Value)
	}
	r.Rows = results[0].Affected
	return r, err
}

func (d barrierDriver) Reset() { d.db.Reset() }

func (d barrierDriver) ExecIn(ctx context.Context, tx any, statement string) (int64, error) {
	if t, err := handlerOf(tx.(*sql.Tx)); err == nil && t.conn.db == d.db {
		return 0, nil
	}
	result, err := Run(ctx, tx.(*sql.Tx), Statement{SQL: statement})
	return result.Affected, err
}
