package pgxtx

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Insert is the generated statement that enqueues events in one outbox.
type Insert interface {
	// Statement returns the SQL and arguments for rows. Equal Inserts write to the same outbox.
	// Placed rows keep the position of their INSERT. Others get a new one at the commit.
	Statement(rows []storage.Row, placed bool) query.Statement
}

// The limits of the events that one statement defers.
const maxHeldRows, maxHeldBytes = 1000, 1 << 20

// heldEvents is a pgx.QueryRewriter, so that its statement is built when it is sent.
type heldEvents struct {
	insert Insert
	query  *pgx.QueuedQuery
	rows   []storage.Row
	bytes  int
	placed bool // see placeHeld
}

func (h *heldEvents) RewriteQuery(
	context.Context, *pgx.Conn, string, []any,
) (sql string, args []any, err error) {
	statement := h.insert.Statement(h.rows, h.placed)
	return statement.Text, statement.Args, nil
}

// Defer holds rows back until the next statement or the commit, if tx is the transaction of
// Transact, or of a handler that is not part of a batch. If it returns false, the caller must
// insert them.
func Defer(tx pgx.Tx, insert Insert, rows []storage.Row) (deferred bool) {
	h, ok := tx.(*handle)
	if !ok || !h.t.defers || len(rows) == 0 {
		return false
	}
	size := 0
	for i := range rows {
		if rows[i].Due.Delayed() { // the delay starts at the insert
			return false
		}
		size += len(rows[i].Payload) + len(rows[i].Headers)
	}
	_ = h.do(func() error { deferred = h.t.hold(insert, rows, size); return nil })
	return deferred
}

func (t *tx) hold(insert Insert, rows []storage.Row, size int) bool {
	// After Begin or Conn, statements and rollbacks can reach the server without a flush. After a
	// savepoint, the caller can recover from a refused insert only if the enqueue reports it.
	if !t.pool.pipelines || t.exposed || t.saved || t.escaped || t.failure() != nil ||
		t.status() == statusAborted || t.conn.PgConn().IsBusy() {
		return false
	}
	if t.hasOwnPath.Load() { // the insert must be parsed and run before the handler's path returns
		return false
	}
	h := t.held
	if !t.endsWithHeld() {
		h = &heldEvents{insert: insert}
	}
	if h.insert != insert || len(h.rows)+len(rows) > maxHeldRows || h.bytes+size > maxHeldBytes {
		return false
	}
	if h.query == nil {
		t.hasUnplaced = t.hasUnplaced || t.held != nil
		h.query, t.held = t.add("-- outboxgen: enqueue events", h), h
	}
	h.rows, h.bytes = append(h.rows, rows...), h.bytes+size
	return true
}

// endsWithHeld reports whether the last of the pending statements inserts deferred events.
func (t *tx) endsWithHeld() bool {
	return t.held != nil && len(t.pending) > 0 && t.pending[len(t.pending)-1] == t.held.query
}

// placeHeld is called once the caller has sent its last statement. The transaction then has all its
// row locks, so the deferred events can keep the position of their INSERT, which spares the server
// an update. That is wrong after an unplaced event, which would move behind them at the commit.
func (t *tx) placeHeld() {
	if t.endsWithHeld() && !t.hasUnplaced {
		t.held.placed = true
	}
}

// insertsEvents reports whether a statement is one of the generated enqueues. Their text is the
// only sign of an enqueue that Defer did not see, because it used a batch or a wrapper of tx.
func insertsEvents(sql string) bool { return strings.Contains(sql, "-- name: InsertEvent") }
