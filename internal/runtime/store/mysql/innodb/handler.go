package innodb

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Share sets the number of owners that share the pool: one per consumer, one for jobs and one for
// endpoints.
func (s *Server) Share(owners int) { s.slots.Declare(owners) }

// Slots returns the shares of the pool that handlers take.
func (s *Server) Slots() *handlertx.Slots { return s.slots }

// Busy reports whether a request would have to wait for a connection.
func (s *Server) Busy() bool { return s.slots.Busy(handlertx.Endpoints) }

// Transact runs f in a transaction at the connection's isolation level. It commits only if f
// succeeds and the transaction was never ended in between.
func (s *Server) Transact(ctx context.Context, f func(*sql.Tx) error) error {
	return s.TransactAt(ctx, sql.LevelDefault, f)
}

// TransactAt is Transact at an isolation level.
func (s *Server) TransactAt(
	ctx context.Context, level sql.IsolationLevel, f func(*sql.Tx) error,
) error {
	o := session{mayDefer: true}
	if level != sql.LevelDefault {
		o.isolation = strings.ToUpper(strings.ReplaceAll(level.String(), " ", "-"))
	}

	s.prepareFrequent(ctx)
	err := s.WithConn(ctx, func(conn *sql.Conn) error {
		return s.begin(ctx, &handlerConn{Conn: conn}, o, func(t handlerTx) error {
			if err := t.Guard(ctx); err != nil {
				return err
			}
			if err := f(t.tx); err != nil {
				return err
			}
			return t.Commit(ctx)
		})
	})
	if err == handlertx.ErrEnded || err == errHiddenRollback {
		return errRolledBack
	}
	return err
}

// LevelOf returns the isolation level of tx, for Store.AtomicallyAt. The server does not reveal a
// transaction's level, so the result is "" unless a store has begun tx.
func LevelOf(_ context.Context, tx *sql.Tx) (string, error) {
	if own := ownTxOf(tx); own != nil {
		return own.isolation, nil
	}
	return "", nil
}

func (s *Server) runner() handlertx.Runner[handlerTx] {
	return handlertx.Runner[handlerTx]{Slots: s.slots, Begin: s.beginHandler}
}

// InTx implements inbox.Store.InTx.
func (s *Server) InTx(ctx context.Context, p inboxstore.InTxParams[any]) error {
	return s.runner().Run(ctx, p.Options,
		handlertx.Work[handlerTx]{Handle: func(t handlerTx) error { return p.Run(t.tx) }})
}

// HasHold looks for a hold with Aside, and reports whether that succeeded. Its statement runs for
// each message, so it has no parameters, which would cost a second round trip.
func (s *Server) HasHold(ctx context.Context, consumer string, id outbox.ID) (held, known bool) {
	query := fmt.Sprintf("SELECT count(*) FROM `%s` WHERE consumer = X'%x' AND id = X'%x'",
		s.prefixed("inbox_hold"), consumer, id[:])
	known = s.Aside(ctx, func(ctx context.Context, conn Querier) error {
		return conn.QueryRowContext(ctx, query).Scan(&held)
	})
	return held, known
}

// RunJob implements jobstore.DB.Handle.
func (s *Server) RunJob(
	ctx context.Context, h jobstore.Handler, in func(Querier) jobstore.Statements,
) error {
	return s.runner().RunJob(ctx, h, handlertx.Job[handlerTx]{
		Handle:     func(t handlerTx) any { return t.tx },
		Statements: func(t handlerTx) jobstore.Statements { return in(t.tx) },
	})
}

// UndoHandler rolls back the writes in an endpoint's transaction, and keeps it open.
func UndoHandler(ctx context.Context, tx *sql.Tx) error { return handlerTx{tx: tx}.Undo(ctx) }

// CheckHandler precedes each handler of a batch. It returns inbox.ErrTxEnded if InTx's transaction
// has ended. It also releases the previous handler's savepoints, and restores the settings that the
// batch began with. Named locks stay, because the batch's own cannot be told from the handler's.
func CheckHandler(ctx context.Context, tx *sql.Tx) error {
	t := handlerTx{tx: tx}
	if err := t.unlessDeferred(ctx, handlertx.Release); err != nil {
		return err
	}
	if err := t.Guard(ctx); err != nil {
		return err
	}

	own := ownTxOf(tx)
	switch {
	case own == nil:
		return nil
	case own.batchReset == "":
		return tx.QueryRowContext(ctx, "SELECT "+currentSettings).Scan(&own.batchReset)
	}
	// Any statement that sets a system variable ends the deferral.
	return t.unlessDeferred(ctx, own.batchReset)
}

// currentSettings is an expression whose value is a statement that restores the present settings.
// They can differ from the session's usual ones, because a wrapper of the store may have set them.
const currentSettings = "CONCAT('SET SESSION time_zone = ', QUOTE(@@time_zone), " +
	"', sql_mode = ', QUOTE(@@sql_mode), ', foreign_key_checks = ', @@foreign_key_checks, " +
	"', unique_checks = ', @@unique_checks, ', wait_timeout = ', @@wait_timeout, " +
	"', innodb_lock_wait_timeout = ', @@innodb_lock_wait_timeout)"

// LimitIdle makes the server end InTx's transaction if it is idle for d.
func LimitIdle(ctx context.Context, tx *sql.Tx, d time.Duration) error {
	return handlerTx{tx: tx}.Leave(ctx, d)
}

// Reserve implements jobstore.DB.Reserve. It keeps a connection only if the pool is limited and can
// spare one.
func (s *Server) Reserve(
	ctx context.Context, in func(Querier) jobstore.Statements,
) (r jobstore.Reserved, err error) {
	keep, unreserve := s.reserve()
	var conn *sql.Conn
	release := func() {
		if conn != nil {
			_ = conn.Close()
			conn = nil
		}
	}
	r.Close = func() { release(); unreserve() }
	r.Run = func(ctx context.Context, f func(jobstore.Statements) error) (err error) {
		if conn == nil {
			if conn, err = s.primaryConn(ctx); err != nil {
				return err
			}
		}
		err = s.commit(ctx, conn, brief, func(q Querier) error { return f(in(q)) })
		err = s.leaveIfReadOnly(ctx, conn, err)
		if err != nil || !keep {
			release()
		}
		return err
	}
	if keep {
		conn, _ = s.primaryConn(ctx) // Run tries again
	}
	return r, nil
}

// reserve reports whether a runner may keep a connection. The slots allow for one runner, so
// each further one takes a handler's slot, up to half of them.
func (s *Server) reserve() (keep bool, undo func()) {
	if s.pool.Stats().MaxOpenConnections < 3 {
		return false, func() {}
	}
	if s.reserved.CompareAndSwap(false, true) {
		return true, func() { s.reserved.Store(false) }
	}
	if s.borrowed.Add(1) <= int64(s.slots.MaxPinned()) && s.slots.TryTake("") {
		return true, func() { s.slots.Release(""); s.borrowed.Add(-1) }
	}
	s.borrowed.Add(-1)
	return false, func() {}
}
