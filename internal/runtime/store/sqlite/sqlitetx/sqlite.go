// Package sqlitetx runs the transactions of generated stores on SQLite.
package sqlitetx

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// DB manages the write lock and the file of a SQLite database, with any database/sql driver. It
// is safe for concurrent use.
type DB struct {
	pool     *sql.DB
	schema   eventstore.Schema
	takeLock func(context.Context, *sql.Tx) error
	writer   chan struct{} // full while Transact runs
	pinned   atomic.Int64  // connections that listeners and job runners keep
	opened   atomic.Pointer[openedFile]
	memory   memoryProbe
	watcher  commitWatcher
	prepared *statements

	neededLevel    atomic.Int32 // see durableLevel; 0 until it is known
	hasWeakCommits atomic.Bool  // a connection of the pool has been found below that level

	busyFrom, busyTo time.Time // the last run of transactions without a gap; guarded by writer
}

// New returns a DB for pool. takeLock runs a write statement that changes nothing.
func New(
	pool *sql.DB, schema eventstore.Schema, takeLock func(context.Context, *sql.Tx) error,
) *DB {
	s := &DB{pool: pool, schema: schema, takeLock: takeLock, writer: make(chan struct{}, 1)}
	s.prepared = &statements{DB: pool}
	s.watcher.polling, s.watcher.isReady = make(chan struct{}, 1),
		map[*eventstore.ListenParams]bool{}
	return s
}

// Transact waits for the write lock, and runs f in a transaction that commits if f returns nil.
func (s *DB) Transact(ctx context.Context, f func(tx *sql.Tx) error) error {
	return s.transact(ctx, ctx, f)
}

// IsLockKept reports whether other transactions keep the write lock until ctx's deadline.
func (s *DB) IsLockKept(ctx context.Context) bool {
	err := s.transact(ctx, ctx, func(*sql.Tx) error { return nil })
	return err != nil && ctx.Err() == context.DeadlineExceeded
}

// transact is Transact for a transaction that is rolled back when life ends.
func (s *DB) transact(ctx, life context.Context, f func(tx *sql.Tx) error) error {
	select {
	case s.writer <- struct{}{}:
		defer func() { <-s.writer }()
	case <-ctx.Done():
		return fmt.Errorf("outbox: wait for another transaction (it is slow, or this one is "+
			"inside a transaction or handler and deadlocks; then use Atomically): %w", ctx.Err())
	}
	s.leaveGap()
	defer func() { s.busyTo = time.Now() }()
	s.prepared.prepareWanted(ctx)
	conn, err := s.pool.Conn(ctx)
	if err != nil {
		return fmt.Errorf("outbox: begin: %w", err)
	}
	defer func() { _ = conn.Close() }()
	return s.transactOn(ctx, life, conn, f)
}

func (s *DB) transactOn(
	ctx, life context.Context, conn *sql.Conn, f func(*sql.Tx) error,
) error {
	if err := s.CheckFile(ctx, conn); err != nil {
		return fmt.Errorf("outbox: begin: %w", err)
	}
	restore, err := s.makeDurable(ctx, conn)
	if err != nil {
		return fmt.Errorf("outbox: begin: %w", Explain(err, s.schema))
	}
	defer restore()

	tx, err := s.lock(ctx, life, conn)
	if err != nil {
		return fmt.Errorf("outbox: begin: %w", Explain(err, s.schema))
	}
	defer running.Delete(tx)
	defer func() { _ = tx.Rollback() }() // without effect after a commit
	if err := f(tx); err != nil {
		return err
	}
	return tx.Commit()
}

// lockPause is the time between two attempts to get the write lock. SQLite's own waiting pauses for
// up to 100 ms, during which others get the lock again and again.
const lockPause = time.Millisecond

// leaveGap pauses for 2.5% of the time that this process has been writing continuously. Other
// processes poll for the write lock, and would rarely find it free otherwise.
func (s *DB) leaveGap() {
	if time.Since(s.busyTo) < 2*lockPause {
		busy := s.busyTo.Sub(s.busyFrom)
		if busy < 100*lockPause {
			return
		}
		time.Sleep(min(busy/40, 25*lockPause))
	}
	s.busyFrom = time.Now()
}

// lock begins a transaction as soon as no other one writes.
func (s *DB) lock(ctx, life context.Context, conn *sql.Conn) (*sql.Tx, error) {
	restore, err := stopWaiting(ctx, conn)
	if err != nil {
		return nil, err
	}
	tx, err := s.pollForLock(ctx, life, conn)
	if restoreErr := restore(); restoreErr != nil {
		if tx != nil {
			running.Delete(tx)
			_ = tx.Rollback()
		}
		discard(conn)
		return nil, cmp.Or(err, restoreErr)
	}
	return tx, err
}

func (s *DB) pollForLock(ctx, life context.Context, conn *sql.Conn) (*sql.Tx, error) {
	for waited := false; ; waited = true {
		tx, err := s.tryLock(ctx, life, conn)
		if err != nil && ctx.Err() != nil && (waited || isLocked(err)) {
			return nil, advised{fmt.Errorf("%w: %w", errLockKept, errors.Join(ctx.Err(), err))}
		} else if !isLocked(err) {
			return tx, err
		}
		time.Sleep(lockPause)
	}
}

// tryLock begins a transaction that writes. Some drivers take the lock when it begins, and others
// with its first statement that writes.
func (s *DB) tryLock(ctx, life context.Context, conn *sql.Conn) (*sql.Tx, error) {
	tx, err := conn.BeginTx(life, nil)
	if err != nil {
		return nil, err
	}
	running.Store(tx, s.prepared)
	if err := s.takeLock(ctx, tx); err != nil {
		running.Delete(tx)
		_ = tx.Rollback()
		return nil, err
	}
	return tx, nil
}

// withoutWaiting calls f while the connection reports at once if another one holds a lock. f must
// end any transaction that it begins.
func withoutWaiting(ctx context.Context, conn *sql.Conn, f func() error) error {
	restore, err := stopWaiting(ctx, conn)
	if err != nil {
		return err
	}
	defer func() {
		if restore() != nil {
			discard(conn)
		}
	}()
	return f()
}

// stopWaiting sets the connection's busy_timeout to zero until restore is called. If restore fails,
// the caller must discard the connection.
func stopWaiting(ctx context.Context, conn *sql.Conn) (restore func() error, _ error) {
	var timeout int
	if err := conn.QueryRowContext(ctx, "PRAGMA busy_timeout").Scan(&timeout); err != nil {
		return nil, err
	}
	// A driver may report the end of ctx although the statement has taken effect.
	ctx = context.WithoutCancel(ctx)
	set := func(timeout int) error {
		_, err := conn.ExecContext(ctx, fmt.Sprint("PRAGMA busy_timeout = ", timeout))
		return err
	}
	if err := set(0); err != nil {
		discard(conn)
		return nil, err
	}
	return func() error { return set(timeout) }, nil
}

// discard closes a connection instead of returning it to the pool. It waits for the connection's
// transaction, so the caller must end that first.
func discard(conn *sql.Conn) { _ = conn.Raw(func(any) error { return driver.ErrBadConn }) }

// isLocked reports whether err says that another connection writes. Every driver has error codes of
// its own, but quotes SQLite's text.
func isLocked(err error) bool {
	return err != nil && strings.Contains(err.Error(), "database is locked")
}

// errLocked explains why a transaction did not get the write lock.
var errLocked = errors.New("the transaction read before writing, or waited longer than " +
	"busy_timeout: roll it back and retry it with Store.Transact, or with _txlock=immediate and " +
	"_pragma=busy_timeout(10000) in the data source name")

// errLockKept explains why Transact did not get the write lock.
var errLockKept = errors.New("database is locked by another transaction, such as that of a slow " +
	"handler; try again after its timeout, or stop its process")

// Explain adds advice to the SQLite errors that users can fix.
func Explain(err error, schema eventstore.Schema) error {
	switch text := fmt.Sprint(err); {
	case errors.As(err, new(advised)):
		return err
	case isLocked(err):
		return advised{fmt.Errorf("%w: %w", err, errLocked)}
	case strings.Contains(text, "no such table"):
		return advised{fmt.Errorf("%w: %w", schema.Check(nil), err)}
	case strings.Contains(text, "readonly database"), strings.Contains(text, "unable to open"):
		return advised{fmt.Errorf("%w: the process needs write access to the database file and "+
			"its directory, where SQLite keeps two more files", err)}
	case strings.Contains(text, "disk I/O error"), strings.Contains(text, "locking protocol"):
		return advised{fmt.Errorf("%w: the disk has failed, or the file is on a network file "+
			"system, which does not work with WAL: move it to a local disk", err)}
	}
	return err
}

// advised is an error that Explain has already handled.
type advised struct{ error }

func (a advised) Unwrap() error { return a.error }

var errRolledBack = errors.New("SQLite has rolled the transaction back because an earlier " +
	"statement failed: check each statement's error, and retry the transaction")

// CheckTx returns an error if SQLite has rolled tx back, after which each statement would
// commit on its own. It relies on an open transaction refusing to begin another.
func CheckTx(ctx context.Context, tx *sql.Tx) error {
	switch _, err := tx.ExecContext(ctx, "BEGIN"); {
	case err == nil:
		_, err = tx.ExecContext(context.WithoutCancel(ctx), "ROLLBACK")
		return errors.Join(errRolledBack, err)
	case strings.Contains(err.Error(), "abort due to ROLLBACK"): // ncruces's driver has noticed
		return errRolledBack
	}
	return nil
}
