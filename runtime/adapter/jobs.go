package adapter

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// CheckJobTables returns an error that wraps storage.ErrUnusable unless usable is true.
func CheckJobTables(usable bool) error {
	if usable {
		return nil
	}
	return fmt.Errorf("%w: the role needs SELECT, INSERT, UPDATE and DELETE on the tables job and "+
		"job_control, and a policy if they have row-level security", storage.ErrUnusable)
}

// LimitIdle appends a statement that makes PostgreSQL end the transaction if it is idle for d.
func LimitIdle(statements string, d time.Duration) string {
	return statements + "; SET LOCAL idle_in_transaction_session_timeout = " +
		strconv.FormatInt(min(max(d, time.Second).Milliseconds(), math.MaxInt32), 10)
}

// RunJob is RunHandler for a job. It calls finish only if run succeeds and leaves the transaction
// open.
func (s *SQLite) RunJob(
	ctx context.Context, run func(tx any) error, finish func(*sql.Tx) error,
) error {
	return s.RunHandler(ctx, func(tx *sql.Tx) error {
		err := run(tx)
		// SQLite itself rolls back an interrupted statement's transaction.
		if ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded) {
			return cmp.Or(err, ctx.Err())
		}
		_, open := tx.ExecContext(ctx, "RELEASE "+savepoint+"; SAVEPOINT "+savepoint)
		if endedByHandler(open) && ctx.Err() == nil && !isDiskError(err) {
			return inbox.ErrTxEnded
		}
		if err = cmp.Or(err, open); err != nil {
			return err
		}
		return finish(tx)
	})
}

// isDiskError reports whether SQLite may have rolled back because it could not write.
func isDiskError(err error) bool {
	text := fmt.Sprint(err)
	return strings.Contains(text, "disk is full") || strings.Contains(text, "disk I/O error")
}

// ReserveForJobs takes a connection out of the pool, unless the pool is unlimited or too small to
// spare one.
func (s *SQLite) ReserveForJobs(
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
			return s.transactOn(ctx, conn, f)
		}
	}
	run := func(ctx context.Context, f func(jobstore.Statements) error) error {
		return transact(ctx, func(tx *sql.Tx) error { return f(in(tx)) })
	}
	return jobstore.Reserved{Run: run, Close: release}, nil
}

// holdTurn joins the queue of writers without waiting for its turn, since the writer in front may
// itself be waiting for a connection.
func (s *SQLite) holdTurn() (release func()) {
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
