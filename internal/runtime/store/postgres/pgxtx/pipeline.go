package pgxtx

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/runtime/fault"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

// add holds a statement back. If it fails, the transaction accepts no more; but see mayRecover.
func (t *tx) add(sql string, args ...any) *pgx.QueuedQuery {
	q := &pgx.QueuedQuery{SQL: sql, Arguments: args}
	if t.pending == nil {
		t.pending = make([]*pgx.QueuedQuery, 0, 4) // enough for most round trips
	}
	t.pending = append(t.pending, q)
	return q
}

func (t *tx) queue(statements ...string) {
	for _, sql := range statements {
		t.add(sql)
	}
}

// send sends the pending statements and then queries, whose results it returns. If pgx refuses
// queries before sending anything, send returns neither results nor an error, and the statements
// stay pending.
func (t *tx) send(ctx context.Context, queries ...*pgx.QueuedQuery) (pgx.BatchResults, error) {
	if err := t.failure(); err != nil {
		return nil, err
	}
	for _, q := range queries {
		t.prepareOpener(ctx, q.SQL)
	}
	pending, begun := t.pending, t.begun
	t.pending, t.begun = nil, true
	results := t.sendBatch(ctx, append(pending, copies(queries)...), queries)
	sent := t.conn.PgConn().IsBusy() // a batch that was sent holds the connection until Close
	err := readResults(results, pending, len(queries))
	if err == nil {
		return results, nil
	}
	if len(queries) > 0 && !t.conn.IsClosed() {
		switch aborted := t.status() == statusAborted; {
		case !aborted && !sent:
			t.pending, t.begun = copies(pending), begun
			return nil, nil
		case aborted && t.mayRecover():
			return nil, err
		}
	}
	t.err = err
	return nil, err
}

// mayRecover reports whether an aborted transaction can do without the statements that were
// pending. The caller can continue only by rolling back to a savepoint. A savepoint is never held
// back, so it precedes those statements, and the rollback would have undone them anyway. A
// handler's guard must not be lost, but the guard is sent before the handler's first savepoint.
func (t *tx) mayRecover() bool { return !t.guarded || t.unchecked && !t.left }

// readResults reads the results of queries, which are followed by a number of others. After an
// error it closes results.
func readResults(results pgx.BatchResults, queries []*pgx.QueuedQuery, others int) error {
	for n, q := range queries {
		var err error
		if q.Fn != nil {
			err = q.Fn(results)
		} else {
			_, err = results.Exec()
		}
		if err == nil {
			continue
		}
		for range len(queries) - n - 1 + others { // Close would pass results to callbacks
			_, _ = results.Exec()
		}
		_ = results.Close()
		return handlertx.GuardError(err)
	}
	return nil
}

// flush sends the pending statements.
func (t *tx) flush(ctx context.Context) error {
	if len(t.pending) == 0 {
		return t.failure()
	}
	results, err := t.send(ctx)
	if err == nil {
		t.err = results.Close()
	}
	return t.err
}

// precede is flush before a statement of the caller. If ctx has ended, the pending statements wait
// for the next one, because pgx refuses such a statement without harming the transaction.
func (t *tx) precede(ctx context.Context) error {
	if ctx.Err() != nil && len(t.pending) > 0 && t.failure() == nil {
		return t.conn.PgConn().Exec(ctx, "").Close() // sends nothing, and returns pgx's own error
	}
	return t.flush(ctx)
}

// expose is precede for callers whose statements t cannot inspect.
func (t *tx) expose(ctx context.Context) error {
	t.unchecked, t.exposed = true, true
	t.distrust("")
	return t.precede(ctx)
}

// note remembers an error that matters to Diagnose, and returns it.
func (t *tx) note(err error) error {
	switch {
	case err == nil:
	case handlertx.IsConflict(err):
		t.conflict = err
	case handlertx.SQLState(err) != "" && !t.conn.IsClosed() && handlertx.IsServerFault(err):
		t.metFault = handlertx.CauseOf(err, fault.PostgreSQL)
	case isUnencodable(err) && t.conn.IsClosed():
		t.unencodable = true
	}
	return err
}

// isUnencodable reports whether pgx could not encode the arguments of a batch. It then closes the
// connection. pgx names the step that failed only in the error's text.
func isUnencodable(err error) bool {
	return strings.HasPrefix(err.Error(), "error preprocessing batch (build)") ||
		strings.HasPrefix(err.Error(), "error building query")
}

func (t *tx) addStatement(s query.Statement) *pgx.QueuedQuery { return t.add(s.Text, s.Args...) }
