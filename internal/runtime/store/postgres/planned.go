package postgres

import (
	"cmp"
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
)

// sender runs a batch in one transaction.
type sender interface {
	SendBatch(context.Context, *pgx.Batch) pgx.BatchResults
}

// planned sends the settings queries.PlanRead or queries.PlanWrite before each statement, so that
// its plan is good even if the server's statistics are out of date. Both are sent in one
// transaction and one round trip.
type planned struct {
	sender
	queryPlan string // the settings for Query
}

// Exec implements queries.Conn.
func (p planned) Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	results := p.send(ctx, queries.PlanWrite, sql, args)
	tag, err := results.Exec()
	return tag, cmp.Or(err, results.Close())
}

// QueryRow implements queries.Conn. Its statements need no planner settings.
func (p planned) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	return plannedRow{p.send(ctx, "", sql, args)}
}

type plannedRow struct{ results pgx.BatchResults }

// Scan implements pgx.Row.
func (r plannedRow) Scan(dest ...any) error {
	err := r.results.QueryRow().Scan(dest...)
	ended := r.results.Close()
	if errors.Is(err, pgx.ErrNoRows) { // the statement has succeeded, but its commit can fail
		return cmp.Or(ended, err)
	}
	return cmp.Or(err, ended)
}

// readCommitted starts each of the store's own transactions. At a stricter default level they would
// conflict with each other and with the service's transactions.
const readCommitted = "SET transaction_isolation = 'read committed'"

// Query implements queries.Conn.
func (p planned) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	results := p.send(ctx, p.queryPlan, sql, args)
	rows, err := results.Query()
	if err != nil {
		_ = results.Close()
		return nil, err
	}
	return &plannedRows{Rows: rows, results: results}, nil
}

func (p planned) send(ctx context.Context, plan, sql string, args []any) pgx.BatchResults {
	batch := &pgx.Batch{}
	batch.Queue(readCommitted)
	if plan != "" {
		batch.Queue(plan)
	}
	batch.Queue(sql, args...)
	results := p.SendBatch(ctx, batch)
	for range batch.Len() - 1 {
		_, _ = results.Exec() // if a setting fails, the statement fails with the same error
	}
	return results
}

// plannedRows ends the transaction, and returns its connection to the pool, after the last row.
type plannedRows struct {
	pgx.Rows
	results pgx.BatchResults
	closed  bool
	ended   error
}

// Next implements pgx.Rows.
func (r *plannedRows) Next() bool {
	more := r.Rows.Next()
	if !more {
		r.Close()
	}
	return more
}

// Close implements pgx.Rows.
func (r *plannedRows) Close() {
	r.Rows.Close()
	if !r.closed {
		// Only once: afterwards the connection may be in use elsewhere.
		r.closed, r.ended = true, r.results.Close()
	}
}

// Err implements pgx.Rows.
func (r *plannedRows) Err() error { return cmp.Or(r.Rows.Err(), r.ended) }
