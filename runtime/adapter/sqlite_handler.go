package adapter

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/internal/handlertx"
)

// InTx implements inbox.Store.InTx. Handlers run one at a time, so every level is SERIALIZABLE.
func (s *SQLite) InTx(ctx context.Context, p inboxstore.InTxParams[*sql.Tx]) error {
	return s.run(ctx, p.Options, func(t sqliteTx) error { return p.Run(t.tx) })
}

// RunHandler is InTx without options.
func (s *SQLite) RunHandler(ctx context.Context, run func(*sql.Tx) error) error {
	return s.InTx(ctx, inboxstore.InTxParams[*sql.Tx]{Run: run})
}

// RunJob is RunHandler for a job. It calls finish only if run succeeds and leaves the transaction
// open.
func (s *SQLite) RunJob(
	ctx context.Context, run func(tx any) error, finish func(*sql.Tx) error,
) error {
	return s.run(ctx, handlertx.Options{}, func(t sqliteTx) error {
		if err := run(t.tx); err != nil {
			return err
		}
		if err := t.Leave(ctx, 0); err != nil {
			return err
		}
		return finish(t.tx)
	})
}

func (s *SQLite) run(ctx context.Context, o handlertx.Options, handle func(sqliteTx) error) error {
	return handlertx.Runner[sqliteTx]{Begin: s.beginHandler}.
		Run(ctx, o, handlertx.Work[sqliteTx]{Handle: handle})
}

func (s *SQLite) beginHandler(
	ctx context.Context, _ handlertx.Options, f func(sqliteTx) error,
) error {
	return s.transact(ctx, context.WithoutCancel(ctx), func(tx *sql.Tx) error {
		end, stop := handlertx.Expire(ctx, tx)
		defer stop()
		err := cmp.Or(f(sqliteTx{tx, end}), ctx.Err())
		if isLocked(err) && !errors.Is(err, errLocked) {
			return fmt.Errorf("%w: the handler's transaction holds the only write lock: use it "+
				"for all writes", err)
		}
		return err
	})
}

// sqliteTx implements handlertx.Tx. SQLite cannot refuse a handler's COMMIT.
type sqliteTx struct {
	tx  *sql.Tx
	end func() bool // see handlertx.Expire
}

func (t sqliteTx) Strict() bool                     { return true }
func (t sqliteTx) Guard(ctx context.Context) error  { return t.exec(ctx, handlertx.Save) }
func (t sqliteTx) Undo(ctx context.Context) error   { return t.exec(ctx, handlertx.Undo) }
func (t sqliteTx) Commit(ctx context.Context) error { return t.exec(ctx, handlertx.Release) }

// Interrupt does nothing, because SQLite has no session that another connection could end.
func (t sqliteTx) Interrupt(context.Context) {}

func (t sqliteTx) Leave(ctx context.Context, _ time.Duration) error {
	return t.exec(ctx, handlertx.Release+"; "+handlertx.Save)
}

func (t sqliteTx) Diagnose(ctx context.Context, cause error) handlertx.State {
	// SQLite itself rolls back after an interrupted statement, or if it cannot write.
	text := fmt.Sprint(cause)
	bySQLite := handlertx.IsCancelled(cause) || strings.Contains(text, "disk is full") ||
		strings.Contains(text, "disk I/O error")
	if !bySQLite && t.Undo(ctx) == handlertx.ErrEnded || t.end() {
		return handlertx.Ended
	}
	return handlertx.Failed
}

func (t sqliteTx) exec(ctx context.Context, statement string) error {
	_, err := t.tx.ExecContext(ctx, statement)
	if err != nil &&
		(errors.Is(err, sql.ErrTxDone) || strings.Contains(err.Error(), "no such savepoint")) {
		return cmp.Or(ctx.Err(), handlertx.ErrEnded)
	}
	return err
}

// UndoHandler rolls back the writes in InTx's transaction, and keeps it open.
func (s *SQLite) UndoHandler(ctx context.Context, tx *sql.Tx) error {
	return sqliteTx{tx: tx}.Undo(ctx)
}

// CheckHandlerTx returns inbox.ErrTxEnded if InTx's transaction has ended, after which each
// statement would commit by itself.
func (s *SQLite) CheckHandlerTx(ctx context.Context, tx *sql.Tx) error {
	return sqliteTx{tx: tx}.Leave(ctx, 0)
}

// NextHandler returns an error unless another handler can share RunHandler's transaction. SQLite's
// only transaction setting is defer_foreign_keys, and resetting it would forget violations.
func (s *SQLite) NextHandler(ctx context.Context, tx *sql.Tx) error {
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
