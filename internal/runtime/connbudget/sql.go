package connbudget

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"io"
	"sync"
	"sync/atomic"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
)

// Tracker arranges for closed to be called when a connection has been closed; see Wrap.
type Tracker func(c driver.Conn, m *Member, closed func()) driver.Conn

// OpenDB returns a pool of up to size connections, which belongs to s.
func (s *Pools) OpenDB(
	m *Member, c driver.Connector, size int, track Tracker,
) *sql.DB {
	p := &sqlPool{size: size}
	p.db = sql.OpenDB(admitted{c, m, p, track})
	p.db.SetMaxOpenConns(size)
	p.db.SetMaxIdleConns(size)
	p.db.SetConnMaxIdleTime(IdleTime)
	s.Add(m, p)
	return p.db
}

// CheckReuse is MustYield for the driver.SessionResetter of a pool from OpenDB.
func (m *Member) CheckReuse(ctx context.Context) error {
	if !m.MustYield(ctx) {
		return nil
	}
	// A full pool could not open another connection, and would pass the error to its caller.
	s := m.pool.(*sqlPool).db.Stats()
	if s.MaxOpenConnections > 0 && s.OpenConnections >= s.MaxOpenConnections-2 {
		return nil
	}
	return driver.ErrBadConn
}

// admitted is a connector that waits for the budget.
type admitted struct {
	driver.Connector
	member *Member
	pool   *sqlPool
	track  Tracker
}

func (a admitted) Connect(ctx context.Context) (conn driver.Conn, _ error) {
	if env.IsBeyondBudget(ctx) { // the connection must not count as one of the pool's
		return a.Connector.Connect(ctx)
	}
	a.pool.open.Add(1)
	closed := sync.OnceFunc(func() { a.pool.open.Add(-1) })
	err := a.member.Admit(ctx)
	if err == nil {
		conn, err = a.Connector.Connect(ctx)
	}
	if err != nil {
		closed()
		a.member.noteMySQLRefusal(err)
		return nil, err
	}
	return a.track(conn, a.member, closed), nil
}

// Close is called by sql.DB.Close.
func (a admitted) Close() error {
	if c, ok := a.Connector.(io.Closer); ok {
		return c.Close()
	}
	return nil
}

type sqlPool struct {
	db   *sql.DB
	size int
	// open is needed because the pool's own count includes connections that it has yet to request.
	// The budget would wait for them, and they for the budget.
	open atomic.Int64
	mu   sync.Mutex // held while the limit on idle connections is lowered
}

func (p *sqlPool) Count() (open, idle int) {
	s := p.db.Stats()
	open = min(s.OpenConnections, int(p.open.Load()))
	return open, min(open, s.Idle)
}

func (p *sqlPool) CloseIdle(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.db.Stats()
	p.db.SetMaxIdleConns(max(0, s.Idle-n))
	p.db.SetMaxIdleConns(max(p.size, s.MaxOpenConnections))
}

func (p *sqlPool) Close() { _ = p.db.Close() }
