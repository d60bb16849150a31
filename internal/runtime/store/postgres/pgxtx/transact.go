package pgxtx

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/replication"
)

var errTransactEnded = errors.New("outbox: the function passed to Transact ended the " +
	"transaction; return nil to commit, or an error to roll back")

// Transact runs f in a transaction at the connection's isolation level, and commits if f returns
// nil. Unlike a handler, f takes no slot, and its changes to the session remain.
func (p *Pool) Transact(ctx context.Context, f func(pgx.Tx) error) error {
	return p.TransactAt(ctx, sql.LevelDefault, f)
}

// TransactAt is Transact at an isolation level.
func (p *Pool) TransactAt(
	ctx context.Context, level sql.IsolationLevel, f func(pgx.Tx) error,
) (err error) {
	conn, err := p.acquire(ctx)
	if err != nil {
		return fmt.Errorf("outbox: begin: %w", err)
	}
	t := &tx{pool: p, conn: conn.Conn(), ctx: ctx, defers: true}
	defer t.release(conn)
	t.connState = stateOf(t.conn)
	if err := t.ensureTxs(ctx, t.conn); err != nil {
		return fmt.Errorf("outbox: begin: %w", err)
	}
	defer func() { err = t.checkFailure(err, false) }()
	defer t.close()
	if t.commitLevel == "" { // once per connection
		row := t.conn.QueryRow(ctx, replication.ShowLevel, pgx.QueryExecModeExec)
		if err := row.Scan(&t.commitLevel); err != nil {
			return fmt.Errorf("outbox: begin: %w", err)
		}
	}

	begin := "BEGIN"
	if level != sql.LevelDefault {
		begin += " ISOLATION LEVEL " + level.String()
	}
	t.queue(begin)
	if replication.IsWeakLevel(t.commitLevel) {
		t.queue(replication.Raise)
	}
	if !p.pipelines {
		if err := t.flush(ctx); err != nil {
			return fmt.Errorf("outbox: begin: %w", err)
		}
	}
	lent := t.lend()
	lent.refusal = errTransactEnded
	if err := f(lent); err != nil {
		return err
	}
	return t.commitBusiness(ctx)
}

func (t *tx) commitBusiness(ctx context.Context) error {
	if !t.reclaim() {
		return errStillRunning
	} else if t.err == nil && t.status() == statusAborted {
		return pgx.ErrTxCommitRollback
	}
	t.placeHeld()
	t.queue(replication.RaiseIfWeak) // the setting may have changed since it was read
	t.add("COMMIT").Exec(func(tag pgconn.CommandTag) error {
		if tag.String() != "COMMIT" {
			return pgx.ErrTxCommitRollback
		}
		return nil
	})
	if err := t.flush(ctx); err != handlertx.ErrEnded {
		return cmp.Or(err, handlertx.DoubtIfEnded(ctx))
	}
	return errTransactEnded
}

// Control sends a statement of Store.Atomically. It refuses to recover from a deadlock or
// serialisation failure, whose error the caller may have replaced.
func Control(ctx context.Context, tx pgx.Tx, statement string) error {
	if h, ok := tx.(*handle); ok {
		if err := h.do(h.t.abortingConflict); err != nil {
			return err
		}
	}
	_, err := tx.Exec(ctx, statement)
	return err
}

// LevelOf returns the isolation level of tx, for Store.AtomicallyAt.
func LevelOf(ctx context.Context, tx pgx.Tx) (level string, err error) {
	err = tx.QueryRow(ctx, "SELECT current_setting('transaction_isolation')").Scan(&level)
	return level, err
}
