package pgxtx

import (
	"cmp"
	"context"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
)

// handle is the pgx.Tx that handlers and generated queries use.
type handle struct {
	pgx.Tx  // connState.open, or a transaction nested in it
	t       *tx
	gate    *gate
	nested  bool
	refusal error // replaces the error of Commit
}

func (h *handle) Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	return h.get(func() (tag pgconn.CommandTag, _ error) {
		joined, err := h.t.route(ctx, &pgx.QueuedQuery{SQL: sql, Arguments: args})
		switch {
		case err != nil:
			return tag, err
		case joined == nil:
			return h.Tx.Exec(ctx, sql, args...)
		}
		tag, err = joined.Exec()
		return tag, cmp.Or(err, joined.Close())
	})
}

func (h *handle) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	return h.query(func(r *rows) (err error) {
		r.joined, err = h.t.route(ctx, &pgx.QueuedQuery{SQL: sql, Arguments: args})
		switch {
		case r.joined != nil:
			r.Rows, err = r.joined.Query()
		case err == nil:
			r.Rows, err = h.Tx.Query(ctx, sql, args...)
		}
		return err
	})
}

func (h *handle) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	r := &row{h: h}
	r.err = h.do(func() (err error) {
		r.joined, err = h.t.route(ctx, &pgx.QueuedQuery{SQL: sql, Arguments: args})
		switch {
		case r.joined != nil:
			r.Row = r.joined.QueryRow()
		case err == nil:
			r.Row = h.Tx.QueryRow(ctx, sql, args...)
		}
		return err
	})
	return r
}

func (h *handle) SendBatch(ctx context.Context, b *pgx.Batch) pgx.BatchResults {
	hasCallback := func(q *pgx.QueuedQuery) bool { return q.Fn != nil }
	r := &results{h: h, callsBack: slices.ContainsFunc(b.QueuedQueries, hasCallback)}
	r.BatchResults, r.err = h.get(func() (pgx.BatchResults, error) {
		if joined, err := h.t.route(ctx, b.QueuedQueries...); joined != nil || err != nil {
			return joined, err
		}
		return h.Tx.SendBatch(ctx, b), nil
	})
	if r.err != nil {
		r.BatchResults = h.t.closed.SendBatch(ctx, b)
	}
	return r
}

// flushed is get for calls that cannot join the pending statements.
func (h *handle) flushed[R any](ctx context.Context, f func() (R, error)) (R, error) {
	return h.get(func() (none R, _ error) {
		if err := h.t.precede(ctx); err != nil {
			return none, err
		}
		return f()
	})
}

func (h *handle) CopyFrom(
	ctx context.Context, table pgx.Identifier, columns []string, rows pgx.CopyFromSource,
) (int64, error) {
	return h.flushed(ctx,
		func() (int64, error) { return h.Tx.CopyFrom(ctx, table, columns, rows) })
}

func (h *handle) Prepare(
	ctx context.Context, name, sql string,
) (*pgconn.StatementDescription, error) {
	return h.flushed(ctx,
		func() (*pgconn.StatementDescription, error) { return h.Tx.Prepare(ctx, name, sql) })
}

func (h *handle) Begin(ctx context.Context) (pgx.Tx, error) {
	return h.get(func() (pgx.Tx, error) {
		if err := h.t.expose(ctx); err != nil { // a rollback would undo a later guard
			return nil, err
		}
		inner, err := h.Tx.Begin(ctx)
		if err != nil {
			return nil, err
		}
		return &handle{Tx: inner, t: h.t, gate: h.gate, nested: true}, nil
	})
}

func (h *handle) LargeObjects() pgx.LargeObjects {
	objects, err := h.flushed(h.t.ctx, func() (pgx.LargeObjects, error) {
		h.t.escaped = true
		return h.Tx.LargeObjects(), nil
	})
	if err != nil {
		return h.t.closed.LargeObjects()
	}
	return objects
}

func (h *handle) Conn() *pgx.Conn {
	_ = h.do(func() error {
		if h.t.expose(h.t.ctx) != nil { // statements would run unguarded
			return h.t.conn.Close(h.t.ctx)
		}
		return nil
	})
	return h.t.conn
}

// Commit rolls back and fails, unless the transaction is nested.
func (h *handle) Commit(ctx context.Context) error {
	if h.nested {
		return h.do(func() error { return h.Tx.Commit(ctx) })
	}
	return cmp.Or(h.Rollback(ctx), h.refusal, handlertx.ErrEnded)
}

func (h *handle) Rollback(ctx context.Context) error {
	return h.do(func() (err error) {
		switch {
		case h.nested:
			return h.Tx.Rollback(ctx)
		case h.t.failure() != nil:
			return pgx.ErrTxClosed
		}
		h.t.finishInherited()
		h.t.err = handlertx.ErrEnded
		_, err = h.t.conn.Exec(ctx, "ROLLBACK")
		return err
	})
}
