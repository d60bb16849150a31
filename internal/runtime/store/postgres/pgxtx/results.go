package pgxtx

import (
	"cmp"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// Results read from the connection, so they pass through the gate too. Each type embeds its
// interface, because pgx adds methods in minor releases.

type rows struct {
	pgx.Rows
	h      *handle
	joined pgx.BatchResults // to close after the last row, if not nil
	closed bool
	err    error
}

// query returns the rows that open sets. Like pgx's, they are usable even after an error.
func (h *handle) query(open func(*rows) error) (pgx.Rows, error) {
	r := &rows{h: h}
	if r.err = h.do(func() error { return open(r) }); r.err != nil {
		if r.Rows == nil {
			r.Rows, _ = h.t.closed.Query(h.t.ctx, "")
		}
		r.Close()
	}
	return r, r.err
}

func (r *rows) Next() bool {
	more, _ := r.h.get(func() (bool, error) { return r.Rows.Next(), nil })
	if !more {
		r.Close()
	}
	return more
}

func (r *rows) Close() {
	if r.closed {
		return
	}
	r.closed = true
	r.err = cmp.Or(r.err, r.h.do(func() error {
		r.Rows.Close()
		return cmp.Or(r.Rows.Err(), closeJoined(r.joined))
	}))
}

func (r *rows) Err() error             { return cmp.Or(r.err, r.Rows.Err()) }
func (r *rows) Values() ([]any, error) { return r.h.get(r.Rows.Values) }

func (r *rows) Scan(dest ...any) error {
	err := r.h.do(func() error { return r.h.scan(r.Rows, dest) })
	if err != nil {
		r.Close()
	}
	return err
}

// scan reads a row that has arrived. A destination may run the handler's own code, which must not
// look like a wait for the server.
func (h *handle) scan(from pgx.Rows, dest []any) error {
	h.gate.addCallbacks(1)
	defer h.gate.addCallbacks(-1)
	return from.Scan(dest...)
}

func closeJoined(joined pgx.BatchResults) error {
	if joined == nil {
		return nil
	}
	return joined.Close()
}

type row struct {
	pgx.Row
	h      *handle
	joined pgx.BatchResults
	err    error
	dest   []any // during Scan
}

func (r *row) Scan(dest ...any) error {
	if r.err != nil {
		return r.err
	}

	// pgx refuses DriverBytes here, because they would outlive the row, and so has to see them.
	if !slices.ContainsFunc(dest, isDriverBytes) {
		r.dest, dest = dest, []any{(*rowScanner)(r)}
	}
	return r.h.do(func() error { return cmp.Or(r.Row.Scan(dest...), closeJoined(r.joined)) })
}

func isDriverBytes(dest any) bool {
	_, ok := dest.(*pgtype.DriverBytes)
	return ok
}

// rowScanner is a pgx.RowScanner, which pgx calls once it has finished waiting for the row.
type rowScanner row

func (r *rowScanner) ScanRow(from pgx.Rows) error { return r.h.scan(from, r.dest) }

type results struct {
	pgx.BatchResults
	h         *handle
	err       error // why the batch was not sent
	callsBack bool  // Close passes results to the caller's functions
}

func (r *results) Exec() (pgconn.CommandTag, error) {
	tag, err := r.h.get(r.BatchResults.Exec)
	return tag, cmp.Or(r.err, err)
}

func (r *results) Query() (pgx.Rows, error) {
	return r.h.query(func(into *rows) (err error) {
		into.Rows, err = r.BatchResults.Query()
		return cmp.Or(r.err, err)
	})
}

func (r *results) QueryRow() pgx.Row {
	next, err := r.h.get(func() (pgx.Row, error) { return r.BatchResults.QueryRow(), r.err })
	return &row{Row: next, h: r.h, err: err}
}

func (r *results) Close() error {
	if r.callsBack {
		r.h.gate.addCallbacks(1)
		defer r.h.gate.addCallbacks(-1)
	}
	return cmp.Or(r.err, r.h.do(func() error { return r.BatchResults.Close() }))
}
