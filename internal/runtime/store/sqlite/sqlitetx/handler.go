package sqlitetx

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/fault"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
)

// InTx implements inbox.Store.InTx. Handlers run one at a time, so every level is SERIALIZABLE.
func (s *DB) InTx(ctx context.Context, p inboxstore.InTxParams[any]) error {
	return s.run(ctx, p.Options, func(t handlerTx) error { return p.Run(t.tx) })
}

// RunJob is InTx for a job. It calls finish only if run succeeds and leaves the transaction
// open.
func (s *DB) RunJob(
	ctx context.Context, run func(tx any) error, finish func(*sql.Tx) error,
) error {
	return s.run(ctx, handlertx.Options{}, func(t handlerTx) error {
		if err := run(t.tx); err != nil {
			return err
		}
		if err := t.Leave(ctx, 0); err != nil {
			return err
		}
		return finish(t.tx)
	})
}

func (s *DB) run(ctx context.Context, o handlertx.Options, handle func(handlerTx) error) error {
	return handlertx.Runner[handlerTx]{Begin: s.beginHandler}.
		Run(ctx, o, handlertx.Work[handlerTx]{Handle: handle})
}

func (s *DB) beginHandler(
	ctx context.Context, _ handlertx.Options, f func(handlerTx) error,
) error {
	return s.transact(ctx, context.WithoutCancel(ctx), func(tx *sql.Tx) error {
		end, stop := handlertx.Expire(ctx, tx)
		defer stop()
		err := cmp.Or(f(handlerTx{tx, end}), ctx.Err())
		if isLocked(err) && !errors.Is(err, errLocked) {
			return fmt.Errorf("%w: the handler's transaction holds the only write lock: use it "+
				"for all writes", err)
		}
		return err
	})
}

// handlerTx implements handlertx.Tx. SQLite cannot refuse a handler's COMMIT.
type handlerTx struct {
	tx  *sql.Tx
	end func() bool // see handlertx.Expire
}

func (t handlerTx) Strict() bool                     { return true }
func (t handlerTx) Guard(ctx context.Context) error  { return t.exec(ctx, handlertx.Save) }
func (t handlerTx) Undo(ctx context.Context) error   { return t.exec(ctx, handlertx.Undo) }
func (t handlerTx) Commit(ctx context.Context) error { return t.exec(ctx, handlertx.Release) }

// Interrupt does nothing, because SQLite has no session that another connection could end.
func (t handlerTx) Interrupt(context.Context) {}

func (t handlerTx) Leave(ctx context.Context, _ time.Duration) error {
	return t.exec(ctx, handlertx.Release+"; "+handlertx.Save)
}

func (t handlerTx) Diagnose(ctx context.Context, cause error) handlertx.State {
	// SQLite itself rolls back after an interrupted statement, or if it cannot write.
	met := fault.Find(cause, fault.SQLite).Cause()
	bySQLite := handlertx.IsCancelled(cause) || met == fault.FullDisk || met == fault.Storage
	if !bySQLite && t.Undo(ctx) == handlertx.ErrEnded || t.end() {
		return handlertx.Ended
	}
	return handlertx.Failed
}

func (t handlerTx) exec(ctx context.Context, statement string) error {
	_, err := t.tx.ExecContext(ctx, statement)
	if err != nil &&
		(errors.Is(err, sql.ErrTxDone) || strings.Contains(err.Error(), "no such savepoint")) {
		return cmp.Or(ctx.Err(), handlertx.ErrEnded)
	}
	return err
}

// UndoHandler rolls back the writes in InTx's transaction, and keeps it open.
func (s *DB) UndoHandler(ctx context.Context, tx *sql.Tx) error {
	return handlerTx{tx: tx}.Undo(ctx)
}

// CheckHandlerTx returns inbox.ErrTxEnded if InTx's transaction has ended, after which each
// statement would commit by itself.
func (s *DB) CheckHandlerTx(ctx context.Context, tx *sql.Tx) error {
	return handlerTx{tx: tx}.Leave(ctx, 0)
}

// NextHandler returns an error unless another handler can share InTx's transaction. SQLite's
// only transaction setting is defer_foreign_keys, and resetting it would forget violations.
func (s *DB) NextHandler(ctx context.Context, tx *sql.Tx) error {
	if err := s.CheckHandlerTx(ctx, tx); err != nil {
		return err
	}
	var deferred bool
	if err := tx.QueryRowContext(ctx, "PRAGMA defer_foreign_keys").Scan(&deferred); err != nil {
		return err
	}
	if deferred {
		return errors.New("inbox: a handler has deferred foreign keys")
	}
	return nil
}

// ReserveForJobs takes a connection out of the pool, unless the pool is unlimited or too small to
// spare one.
func (s *DB) ReserveForJobs(
	ctx context.Context, in func(*sql.Tx) jobstore.Statements,
) (jobstore.Reserved, error) {
	transact, release := s.Transact, func() {}
	if s.pool.Stats().MaxOpenConnections > 0 && s.pin() {
		conn, err := s.pool.Conn(ctx)
		if err != nil {
			s.pinned.Add(-1)
			return jobstore.Reserved{}, err
		}
		release = func() {
			_ = conn.Close()
			s.pinned.Add(-1)
		}
		transact = func(ctx context.Context, f func(*sql.Tx) error) error {
			defer s.holdTurn()()
			return s.transactOn(ctx, ctx, conn, f)
		}
	}
	run := func(ctx context.Context, f func(jobstore.Statements) error) error {
		return transact(ctx, func(tx *sql.Tx) error { return f(in(tx)) })
	}
	return jobstore.Reserved{Run: run, Close: release}, nil
}

// holdTurn joins the queue of writers without waiting for its turn, since the writer in front may
// itself be waiting for a connection.
func (s *DB) holdTurn() (release func()) {
	done := make(chan struct{})
	go func() {
		select {
		case s.writer <- struct{}{}:
			<-done
			<-s.writer
		case <-done:
		}
	}()
	return func() { close(done) }
}
