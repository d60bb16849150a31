// Package pgsql runs a generated PostgreSQL store on database/sql. It
// registers no driver.
package pgsql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/silence"
	"github.com/outboxgen/outboxgen/internal/runtime/sqlconn"
)

// DB shares a pool between handlers, the store's own statements and long-lived connections.
type DB struct {
	// HasSchema says that the store's statements name their tables' schema, and so do not depend on
	// the search path. It must be set before the first handler runs.
	HasSchema bool

	pool    *sql.DB
	slots   *handlertx.Slots // for running handlers and pinned connections
	watcher *silence.Watcher
	doubts  atomic.Bool // Reset has been called, so a connection may lead to a standby
	hooks   func() bool
	pinned  atomic.Int64
	commits atomic.Pointer[commitLevel] // see makeDurable

	mu       sync.Mutex
	sessions map[any]*session // by the driver's connection
	identify func(driverConn any) any
	seen     int64
}

// session holds the store's state for one connection.
type session struct {
	stale    bool // guarded by DB.mu
	writable bool
	settings handlertx.Sessions
}

// New returns a DB that uses pool. Identify returns a comparable value that identifies the server
// session behind a driver's connection, or nil to use the connection itself.
func New(pool *sql.DB, identify func(driverConn any) any) *DB {
	d := &DB{pool: pool, sessions: map[any]*session{}, identify: identify}
	d.slots, d.hooks = handlertx.NewSlots(d.countSlots), sync.OnceValue(d.mayHaveHooks)
	d.watcher = silence.NewWatcher(d.dropIdle)
	return d
}

func (d *DB) dropIdle() { sqlconn.DropIdle(d.pool) }

// countSlots leaves one connection free, so that handlers which also use the pool cannot deadlock.
func (d *DB) countSlots() int { return handlertx.PoolSize(d.pool) - 1 }

// Conn is a connection taken from the pool, for one goroutine.
type Conn struct {
	conn    *sql.Conn
	link    sqlconn.Link
	db      *DB
	session *session
	endRaw  func()
	unpin   func()
	lost    bool // Send has abandoned the connection, and will close it
}

// Acquire takes a connection. The caller must release it.
func (d *DB) Acquire(ctx context.Context) (*Conn, error) {
	for {
		conn, err := silence.Take(ctx, d.dropIdle, d.pool.Conn)
		if err != nil {
			return nil, fmt.Errorf("wait for a connection: %w", err)
		}
		c := &Conn{
			conn: conn, link: sqlconn.LinkOf(conn), db: d, endRaw: func() {}, unpin: func() {},
		}
		open := d.pool.Stats().OpenConnections
		err = conn.Raw(func(driverConn any) (err error) {
			c.session, err = d.sessionOf(driverConn, open)
			return err
		})
		if !errors.Is(err, driver.ErrBadConn) { // otherwise Raw has closed the connection
			return c, err
		}
	}
}

// sessionOf returns driver.ErrBadConn for a connection that was open during a Reset.
func (d *DB) sessionOf(driverConn any, open int) (*session, error) {
	key := d.identify(driverConn)
	if key == nil {
		key = driverConn
	}
	if !reflect.ValueOf(key).Comparable() {
		return new(session), nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.sessions[key]
	if s == nil {
		// database/sql does not report which connections it has closed.
		if len(d.sessions) > 64+2*open {
			clear(d.sessions)
		}
		s = new(session)
		d.sessions[key] = s
		d.seen++
	}
	if s.stale {
		delete(d.sessions, key)
		return nil, driver.ErrBadConn
	}
	return s, nil
}

// Reset makes Acquire discard the connections that it has returned so far.
func (d *DB) Reset() {
	d.doubts.Store(true)
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.sessions {
		s.stale = true
	}
}

// Connections returns a number that grows whenever Acquire returns a new connection.
func (d *DB) Connections() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.seen
}

// Slots returns the shares of the pool that handlers take.
func (d *DB) Slots() *handlertx.Slots { return d.slots }

// Busy reports whether a request would have to wait for a connection.
func (d *DB) Busy() bool { return d.slots.Busy(handlertx.Endpoints) }

// ErrCannotListen reports a driver other than pgx's.
var ErrCannotListen = errors.New("the database/sql driver cannot wait for notifications, so " +
	"commits of other processes are found by polling: call Store.SetListenURL")

var errSmallPool = errors.New("the pool cannot spare a connection: raise SetMaxOpenConns, or " +
	"call Store.SetListenURL")

// PinListener takes a connection for LISTEN. Its share of the pool is smaller than Reserve's, since
// polling can replace it.
func (d *DB) PinListener(ctx context.Context) (*Conn, error) {
	return d.pin(ctx, d.slots.Size()/2-1)
}

// pin takes a connection for a long time, unless limit connections are pinned already.
func (d *DB) pin(ctx context.Context, limit int) (*Conn, error) {
	if int(d.pinned.Add(1)) > limit {
		d.pinned.Add(-1)
		return nil, errSmallPool
	}
	if err := d.slots.Take(ctx, ""); err != nil {
		d.pinned.Add(-1)
		return nil, err
	}
	unpin := func() { d.slots.Release(""); d.pinned.Add(-1) }
	c, err := d.Acquire(ctx)
	if err != nil {
		unpin()
		return nil, err
	}
	c.unpin = unpin
	return c, nil
}

// Raw returns the driver's connection, which is valid until the next call of a method of c.
func (c *Conn) Raw() any {
	c.endRaw()
	// The connection may be used only during sql.Conn.Raw, so a coroutine keeps that call open.
	next, stop := iter.Pull(func(yield func(any) bool) {
		_ = c.conn.Raw(func(driverConn any) error { yield(driverConn); return nil })
	})
	c.endRaw = stop
	driverConn, _ := next()
	return driverConn
}

// Release returns the connection to the pool. It must be called once.
func (c *Conn) Release() {
	c.endRaw()
	if !c.lost {
		_ = c.conn.Close()
	}
	c.unpin()
}
