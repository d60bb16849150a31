package postgres

import (
	"cmp"
	"context"
	"database/sql"
	"strconv"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgsql"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
)

// The queries are compiled for pgx. The types in this file run them on database/sql.

// native returns the connection behind pgx's stdlib driver, or nil for other drivers.
func native(driverConn any) *pgx.Conn {
	if c, ok := driverConn.(interface{ Conn() *pgx.Conn }); ok {
		return c.Conn()
	}
	return nil
}

// sqlSender sends batches on any connection of a pool, or on a reserved one.
type sqlSender struct {
	*pgsql.DB
	reserved *pgsql.Conn
}

// SendBatch runs b in one transaction. With pgx's driver it takes one round trip.
func (p sqlSender) SendBatch(ctx context.Context, b *pgx.Batch) pgx.BatchResults {
	conn, release := p.reserved, func() {}
	if conn == nil {
		var err error
		if conn, err = p.Acquire(ctx); err != nil {
			return &sqlBatch{err: err}
		}
		release = sync.OnceFunc(conn.Release)
	}
	if c := native(conn.Raw()); c != nil {
		return releasing{c.SendBatch(ctx, b), release}
	}
	return releasing{sendSeparately(ctx, conn, b.QueuedQueries), release}
}

type releasing struct {
	pgx.BatchResults
	release func()
}

func (r releasing) Close() error {
	defer r.release()
	return r.BatchResults.Close()
}

func sendSeparately(ctx context.Context, conn *pgsql.Conn, queue []*pgx.QueuedQuery) *sqlBatch {
	var setup []string
	var statements []pgsql.Statement
	for _, q := range queue {
		switch q.SQL {
		case readCommitted, queries.PlanRead, queries.PlanWrite, queries.PlanPage,
			queries.PlanSettle:
			if statements == nil {
				setup = append(setup, q.SQL)
				continue
			}
		}
		name, _, _ := strings.Cut(q.SQL, "\n") // such as "-- name: RenewRelay :execrows"
		statements = append(statements, pgsql.Statement{
			SQL: q.SQL, Args: q.Arguments, Query: !strings.Contains(name, " :exec"),
		})
	}
	results, err := conn.Send(ctx, setup, statements)
	results = append(make([]pgsql.Result, len(setup)), results...)
	return &sqlBatch{queue: queue, results: results, err: err}
}

// sqlBatch implements pgx.BatchResults for statements that have already run.
type sqlBatch struct {
	pgx.BatchResults // nil; pgx adds methods in minor releases

	queue   []*pgx.QueuedQuery
	results []pgsql.Result
	err     error
}

func (b *sqlBatch) next() (r pgsql.Result, _ error) {
	if b.err == nil {
		r, b.results, b.queue = b.results[0], b.results[1:], b.queue[1:]
	}
	return r, b.err
}

func (b *sqlBatch) Exec() (pgconn.CommandTag, error) { return asTag(b.next()) }
func (b *sqlBatch) Query() (pgx.Rows, error)         { return asRows(b.next()) }
func (b *sqlBatch) QueryRow() pgx.Row                { return asRow(b.next()) }

func (b *sqlBatch) Close() error {
	for b.err == nil && len(b.queue) > 0 {
		if callback := b.queue[0].Fn; callback != nil {
			b.err = callback(b)
		} else {
			_, _ = b.next()
		}
	}
	return b.err
}

// sqlTx implements queries.Conn on a transaction.
type sqlTx struct{ tx *sql.Tx }

func (t sqlTx) Exec(ctx context.Context, text string, args ...any) (pgconn.CommandTag, error) {
	return asTag(pgsql.Run(ctx, t.tx, pgsql.Statement{SQL: text, Args: args}))
}

func (t sqlTx) Query(ctx context.Context, text string, args ...any) (pgx.Rows, error) {
	return asRows(pgsql.Run(ctx, t.tx, pgsql.Statement{SQL: text, Args: args, Query: true}))
}

func (t sqlTx) QueryRow(ctx context.Context, text string, args ...any) pgx.Row {
	return asRow(pgsql.Run(ctx, t.tx, pgsql.Statement{SQL: text, Args: args, Query: true}))
}

func asTag(r pgsql.Result, err error) (pgconn.CommandTag, error) {
	return pgconn.NewCommandTag(strconv.FormatInt(r.Affected, 10)), err
}

func asRows(r pgsql.Result, err error) (pgx.Rows, error) {
	return &sqlRows{all: r.Rows, at: -1, err: err}, err
}

func asRow(r pgsql.Result, err error) pgx.Row { return &sqlRows{all: r.Rows, err: err} }

// sqlRows implements the methods of pgx.Rows that sqlc's code calls.
type sqlRows struct {
	pgx.Rows
	all [][]any
	at  int
	err error
}

func (r *sqlRows) Next() bool { r.at++; return r.at < len(r.all) }
func (r *sqlRows) Err() error { return r.err }
func (r *sqlRows) Close()     {}

func (r *sqlRows) Scan(dest ...any) error {
	if r.err != nil || r.at >= len(r.all) {
		return cmp.Or(r.err, pgx.ErrNoRows)
	}
	return pgsql.Scan(r.all[r.at], dest...)
}
