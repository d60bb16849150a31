package innodb

import (
	"context"
	"database/sql"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/silence"
	"github.com/outboxgen/outboxgen/internal/runtime/sqlconn"
)

// primary keeps a store on one writable server. After a switchover, a pool has connections to both
// servers, and a read on the former primary would make a relay skip the events that it lacks.
type primary struct {
	mu      sync.Mutex
	server  string    // its identity; "" until known
	checked *sync.Map // the driver's connections that lead to it
	size    int       // of checked, which includes closed connections

	changes atomic.Int64 // how often another server has become the primary
}

// doubt makes every connection prove again where it leads.
func (p *primary) doubt() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.checked = nil
}

// current returns the checked connections. A check that overlaps doubt is recorded in the old set.
func (p *primary) current() *sync.Map {
	p.mu.Lock()
	defer p.mu.Unlock()
	const maxSize = 512
	if p.checked == nil || p.size > maxSize {
		p.checked, p.size = new(sync.Map), 0
	}
	return p.checked
}

// accept reports whether server is the primary. With replace, it becomes the primary.
func (p *primary) accept(server string, replace bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.size++; p.server == "" {
		p.server = server
	}
	if p.server != server {
		if p.checked = nil; replace {
			p.server = server
			p.changes.Add(1)
		}
	}
	return p.server == server
}

// check reports whether conn leads to the primary. It costs one query per new connection.
func (p *primary) check(ctx context.Context, conn *sql.Conn, replace bool) (bool, error) {
	var key any
	_ = conn.Raw(func(driverConn any) error { // a failure recurs in the query
		if reflect.ValueOf(driverConn).Comparable() {
			key = driverConn
		}
		return nil
	})
	checked := p.current()
	if _, ok := checked.Load(key); ok && key != nil {
		return true, nil
	}
	var readOnly, engineReadOnly, id, host, port string
	err := conn.QueryRowContext(ctx,
		"SELECT @@read_only, @@innodb_read_only, @@server_id, @@hostname, @@port LIMIT 1",
	).Scan(&readOnly, &engineReadOnly, &id, &host, &port)
	switch {
	case err != nil:
		return false, err
	case isOn(readOnly) || isOn(engineReadOnly):
		p.doubt()
		return false, fmt.Errorf("read_only is ON: %w", handlertx.ErrReadOnly)
	case !p.accept(id+" "+host+" "+port, replace):
		return false, nil
	}
	checked.Store(key, nil)
	return true, nil
}

func isOn(value string) bool { return value != "0" && value != "OFF" }

// CountSwitchovers lets the store's relays learn that another server has become the primary, before
// they publish what they have read from it.
func (s *Server) CountSwitchovers() int64 { return s.primary.changes.Load() }

// primaryConn returns a connection to the primary, and closes any others that the pool offers
// first. Once the idle connections are used up, the server of a new one becomes the primary.
func (s *Server) primaryConn(ctx context.Context) (*sql.Conn, error) {
	return silence.Take(ctx, s.dropIdle, s.findPrimary)
}

func (s *Server) findPrimary(ctx context.Context) (*sql.Conn, error) {
	for left := s.pool.Stats().Idle + 1; ; left-- {
		conn, err := s.pool.Conn(ctx)
		if err != nil {
			return nil, fmt.Errorf("wait for a connection: %w", err)
		}
		ok, err := s.primary.check(ctx, conn, left == 0)
		if ok {
			return conn, nil
		}
		if sqlconn.Discard(conn); left == 0 {
			return nil, err
		}
	}
}
