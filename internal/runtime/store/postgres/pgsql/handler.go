package pgsql

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/sqlconn"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/replication"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
)

// Share sets the number of owners that share the pool: one per consumer, one for jobs and one for
// endpoints.
func (d *DB) Share(owners int) { d.slots.Declare(owners) }

func (d *DB) runner() handlertx.Runner[*handlerTx] {
	return handlertx.Runner[*handlerTx]{Slots: d.slots, Begin: d.beginHandler}
}

// InTx implements inbox.Store.InTx.
func (d *DB) InTx(ctx context.Context, p inboxstore.InTxParams[any]) error {
	return d.runner().Run(ctx, p.Options, handlertx.Work[*handlerTx]{
		Handle: func(t *handlerTx) error { return withContext(ctx, p.Run(t.tx)) },
	})
}

// Job holds the generated queries that RunJob needs.
type Job struct {
	Statements func(*sql.Tx) jobstore.Statements
}

// RunJob implements jobstore.DB.Handle.
func (d *DB) RunJob(ctx context.Context, h jobstore.Handler, j Job) error {
	return d.runner().RunJob(ctx, h, handlertx.Job[*handlerTx]{
		Before: func(t *handlerTx) error {
			return t.sql.Pin(ctx, h, j.Statements(t.tx),
				func(statement string) error { return t.exec(ctx, statement) })
		},
		Handle:     func(t *handlerTx) any { return t.tx },
		Statements: func(t *handlerTx) jobstore.Statements { return j.Statements(t.tx) },
	})
}

// handlerTx implements handlertx.Tx. Each step takes one round trip.
type handlerTx struct {
	*transaction
	*marker
	sql      handlertx.Postgres
	usesPath bool // the store finds its tables by the search path
	lazy     bool // the guard waits for BeginRequest
	guarded  bool // the savepoint should exist
	left     bool // Leave has succeeded
}

func (d *DB) beginHandler(
	ctx context.Context, o handlertx.Options, f func(*handlerTx) error,
) error {
	options := txOptions{level: levels[o.Isolation], marker: newMarker(d.pool), budget: o.Idle}
	return d.begin(ctx, options, func(inner *transaction) (err error) {
		t := &handlerTx{transaction: inner, marker: options.marker, usesPath: !d.HasSchema}
		defer func() {
			if t.used.Load() { // the signal must not reach the session's next transaction
				_ = t.tx.Rollback()
				sqlconn.Discard(t.conn.conn)
				if err != nil { // the server's message would blame an administrator
					err = fmt.Errorf("the store ended the transaction of a late handler: %w",
						lateError{err})
				}
			}
		}()
		t.isJob = o.Owner == handlertx.Jobs
		t.sql, err = t.conn.session.settings.Open(o, d.hooks(), func(q string, dest ...any) error {
			return t.tx.QueryRowContext(ctx, q).Scan(dest...)
		})
		if err != nil {
			return err
		}
		running.Store(t.tx, t)
		defer running.Delete(t.tx)
		return f(t)
	})
}

// lateError matches context.DeadlineExceeded, so that the end of the session counts as the
// handler's failure rather than the server's.
type lateError struct{ error }

func (e lateError) Unwrap() []error { return []error{e.error, context.DeadlineExceeded} }

var levels = map[string]sql.IsolationLevel{
	handlertx.ReadCommitted:  sql.LevelReadCommitted,
	handlertx.RepeatableRead: sql.LevelRepeatableRead,
	handlertx.Serializable:   sql.LevelSerializable,
}

// running maps each running handler's *sql.Tx to its *handlerTx. It does not belong to a DB,
// because the enqueue methods of a handler's transaction have only the transaction.
var running sync.Map

func handlerOf(tx *sql.Tx) (*handlerTx, error) {
	if t, ok := running.Load(tx); ok {
		return t.(*handlerTx), nil
	}
	return nil, errors.New("the transaction is not a running handler's")
}

func (t *handlerTx) exec(ctx context.Context, statements ...string) error {
	return control(ctx, t.tx, strings.Join(statements, ";\n"))
}

func (t *handlerTx) Strict() bool                   { return t.sql.Strict() }
func (t *handlerTx) Undo(ctx context.Context) error { return t.exec(ctx, handlertx.Undo) }

func (t *handlerTx) Guard(ctx context.Context) error {
	if t.lazy {
		return nil
	}
	return t.guard(ctx)
}

func (t *handlerTx) guard(ctx context.Context, first ...string) error {
	first = append(first, t.Lock()) // ahead of the savepoint, so that Undo keeps it
	err := t.exec(ctx,
		slices.Concat(first, t.savePath(), t.sql.Arm(), t.sql.Guard(), t.sql.Mark())...)
	t.guarded = err == nil
	return err
}

func (t *handlerTx) Leave(ctx context.Context, idle time.Duration) error {
	return t.leave(ctx, t.sql.Leave(), t.resetEarly(), t.sql.Finish(idle))
}

// resetEarly clears the handler's session settings ahead of a COMMIT that needs its own round trip.
func (t *handlerTx) resetEarly() []string {
	kept, resets := t.sql.Kept()
	if !resets {
		return nil
	}
	statements := []string{"RESET ALL"}
	if kept != "" {
		statements = append(statements, "SELECT "+kept)
	}
	return append(statements, replication.RaiseIfWeak)
}

func (t *handlerTx) leave(ctx context.Context, statements ...[]string) error {
	err := t.exec(ctx, slices.Concat(statements...)...)
	t.left, t.guarded = err == nil, errors.Is(err, handlertx.ErrAborted)
	return err
}

func (t *handlerTx) Commit(ctx context.Context) error {
	if t.left || ctx.Err() != nil {
		return t.commit(ctx)
	}
	// database/sql insists on its own COMMIT, so the reset gets a transaction for that to end.
	err := t.leave(ctx, t.sql.Leave(), []string{"COMMIT AND CHAIN"}, t.sql.Reset())
	if err != nil && ctx.Err() != nil { // the driver has stopped waiting for the answer
		return handlertx.CommitError(withContext(ctx, err))
	}
	if err == nil && t.commit(ctx) != nil {
		_ = t.tx.Rollback()
		sqlconn.Discard(t.conn.conn)
	}
	return cmp.Or(err, handlertx.DoubtIfEnded(ctx))
}

// Diagnose needs two calls to tell whether the server is reachable: a statement fails if the
// handler left rows open, and lib/pq's Rollback fails outside a transaction.
func (t *handlerTx) Diagnose(ctx context.Context, cause error) handlertx.State {
	ctx, cancel := handlertx.CleanUp(ctx)
	defer cancel()
	defer context.AfterFunc(ctx, t.abort)()
	probe := handlertx.Undo
	if !t.guarded {
		probe = "ROLLBACK AND CHAIN" // bun's pgdriver disconnects after an empty statement
	}
	err := t.exec(ctx, probe)
	switch reached := t.tx.Rollback() == nil || err == nil || err == handlertx.ErrEnded; {
	case err == handlertx.ErrEnded && t.guarded:
		return handlertx.Ended
	case handlertx.IsConflict(cause):
		return handlertx.Conflicted
	case !reached:
		return handlertx.Lost
	}
	return handlertx.Failed
}
