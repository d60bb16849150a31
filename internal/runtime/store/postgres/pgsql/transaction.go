package pgsql

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/silence"
	"github.com/outboxgen/outboxgen/internal/runtime/sqlconn"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/replication"
)

// Transact runs f in a READ COMMITTED transaction, and commits if f returns nil.
func (d *DB) Transact(ctx context.Context, f func(*sql.Tx) error) error {
	return d.begin(ctx, txOptions{level: sql.LevelReadCommitted}, func(t *transaction) error {
		if err := f(t.tx); err != nil {
			return err
		}
		return t.commit(ctx)
	})
}

// transaction outlives its caller's context. Otherwise database/sql would roll back when that ends,
// which would look as if a handler had done so.
type transaction struct {
	conn  *Conn
	tx    *sql.Tx
	abort context.CancelFunc

	isJob bool // the first write is the handler's, which may replace the driver's error
}

// txOptions describe a transaction.
type txOptions struct {
	level  sql.IsolationLevel
	marker *marker       // nil unless the transaction is watched for silence
	budget time.Duration // see silence.Watcher.Watch
}

// begin calls f, and rolls back unless f has committed. It skips connections that broke while idle,
// which lib/pq notices only at BEGIN, and idle connections that cannot write.
func (d *DB) begin(ctx context.Context, o txOptions, f func(*transaction) error) error {
	for idle := d.pool.Stats().Idle; ; idle-- {
		c, err := d.Acquire(ctx)
		if err != nil {
			return err
		}
		if begun, err := d.beginOn(ctx, c, o, idle > 0, f); begun || idle == 0 || ctx.Err() != nil {
			return withContext(ctx, err)
		}
	}
}

const rollbackTimeout = 5 * time.Second

// leaveIfReadOnly closes c, and replaces the pool's other connections, if c cannot write.
func (d *DB) leaveIfReadOnly(ctx context.Context, c *Conn) (readOnly bool) {
	err := c.conn.QueryRowContext(ctx, handlertx.AskReadOnly).Scan(&readOnly)
	c.session.writable = err == nil && !readOnly
	if readOnly {
		d.Reset()
		sqlconn.Discard(c.conn)
	}
	return readOnly
}

// beginOn calls f in a transaction, and releases c. With maySkip, it refuses a read-only c.
func (d *DB) beginOn(
	ctx context.Context, c *Conn, o txOptions, maySkip bool, f func(*transaction) error,
) (begun bool, err error) {
	defer c.Release()
	defer c.link.CutAfter(ctx)() // lib/pq would wait for a silent server until TCP gave up
	if o.marker != nil {
		stopWatching := d.watcher.Watch(watchedConn{c.link, o.marker}, o.budget)
		defer func() { err = stopWatching(withContext(ctx, err)) }()
	}
	if maySkip && d.doubts.Load() && !c.session.writable && d.leaveIfReadOnly(ctx, c) {
		return false, handlertx.ErrReadOnly
	}

	life, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	stop := context.AfterFunc(ctx, abort)
	began := time.Now()
	tx, err := c.conn.BeginTx(life, &sql.TxOptions{Isolation: o.level})
	if handlertx.IsReadOnly(err) { // lib/pq asks for READ WRITE, which a standby refuses
		d.leaveIfReadOnly(life, c)
	}
	if !stop() || err != nil {
		if silence.IsSuspect(ctx, began) {
			d.dropIdle()
		}
		return false, fmt.Errorf("begin: %w", cmp.Or(ctx.Err(), err))
	}
	t := &transaction{conn: c, tx: tx, abort: abort}
	defer func() {
		defer time.AfterFunc(rollbackTimeout, abort).Stop()
		if failed := tx.Rollback(); failed != nil && failed != sql.ErrTxDone {
			err = handlertx.MarkLost(err)
		}
		suspect := err != nil && ctx.Err() == nil && (t.isJob || handlertx.IsReadOnly(err))
		if suspect && d.leaveIfReadOnly(life, c) {
			err = handlertx.MarkReadOnly(err)
		}
	}()
	return true, f(t)
}

func (t *transaction) commit(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, t.abort)()
	err := t.tx.Commit()
	if errors.Is(err, sql.ErrTxDone) {
		return cmp.Or(ctx.Err(), handlertx.ErrEnded)
	}
	return cmp.Or(handlertx.CommitError(withContext(ctx, err)), handlertx.DoubtIfEnded(ctx))
}

// TransactAt is like Transact, but at an isolation level. It returns the driver's error from the
// commit.
func (d *DB) TransactAt(
	ctx context.Context, level sql.IsolationLevel, f func(*sql.Tx) error,
) error {
	return d.begin(ctx, txOptions{level: level}, func(t *transaction) error {
		if err := d.makeDurable(ctx, t.tx); err != nil {
			return fmt.Errorf("outbox: begin: %w", err)
		}
		if err := cmp.Or(f(t.tx), ctx.Err()); err != nil {
			return err
		}
		defer context.AfterFunc(ctx, t.abort)()
		var probe error
		if !d.reportsRollbacks() {
			_, probe = t.tx.ExecContext(ctx, "SELECT 1")
		}
		err := t.tx.Commit()
		if err == nil && handlertx.SQLState(probe) == inFailedTransaction {
			return probe
		}
		return cmp.Or(handlertx.MarkLost(err), handlertx.DoubtIfEnded(ctx))
	})
}

// commitLevel is the value of synchronous_commit that a connection of the pool had at some time.
type commitLevel struct {
	isWeak bool
	readAt time.Time
}

// makeDurable raises synchronous_commit for a caller's transaction, if the pool's sessions need
// that. No statement can share a round trip with database/sql's BEGIN or COMMIT, so the setting is
// read only now and then.
func (d *DB) makeDurable(ctx context.Context, tx *sql.Tx) error {
	const maxAge = time.Minute
	known := d.commits.Load()
	if known == nil || time.Since(known.readAt) > maxAge {
		var level string
		if err := tx.QueryRowContext(ctx, replication.ShowLevel).Scan(&level); err != nil {
			return err
		}
		known = &commitLevel{replication.IsWeakLevel(level), time.Now()}
		d.commits.Store(known)
	}

	if !known.isWeak {
		return nil
	}
	_, err := tx.ExecContext(ctx, replication.Raise)
	return err
}

// LevelOf returns the isolation level of tx, for Store.AtomicallyAt.
func LevelOf(ctx context.Context, tx *sql.Tx) (level string, err error) {
	err = tx.QueryRowContext(ctx, "SELECT current_setting('transaction_isolation')").Scan(&level)
	return level, err
}

const inFailedTransaction = "25P02"

// reportsRollbacks reports whether the driver is known to return an error when PostgreSQL answers
// COMMIT with a rollback, as it does after a failed statement. Bun's pgdriver returns none.
func (d *DB) reportsRollbacks() bool {
	name := reflect.TypeOf(d.pool.Driver()).String()
	return name == "*stdlib.Driver" || name == "*pq.Driver"
}
