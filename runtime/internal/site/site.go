// Package site holds the connections of one of a service's stores, within a budget for all of them.
package site

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"
)

// IdleTime is how long a pool keeps an unused connection.
const IdleTime = 10 * time.Second

// Site is the pools of one store.
type Site struct {
	budget *Budget
	// Server is the address of the database's server, if it is known. Set it before calling Member.
	Server string

	mu       sync.Mutex
	members  []*Member
	postgres *Postgres
}

// Postgres is set by the driver for a store on PostgreSQL.
type Postgres struct {
	// Key is the same for stores that can share a Watcher.
	Key   string
	Watch func(*Member) Watcher
	// CreateSchema creates the store's schema, if it has one that is missing.
	CreateSchema func(context.Context) error
}

// Watcher is a connection that looks for the work of the stores in one database, and receives their
// notifications. It never runs a store's own work. Apart from Pool, it is for one goroutine.
type Watcher interface {
	Pool
	// Query runs a query of one row in a schema, or in the default one if schema is empty.
	Query(ctx context.Context, schema, statement string, args, dest []any) error
	// Listen asks for a channel's notifications, which notify receives during any later call. It
	// reports whether they can be expected.
	Listen(ctx context.Context, channel string, notify func(message string)) bool
	// Wait returns when ctx ends.
	Wait(ctx context.Context)
}

var (
	// ErrSlow is wrapped by an error of Watcher.Query if the tables were locked or slow to read.
	ErrSlow = errors.New("the store answers slowly")
	// ErrDisconnected is wrapped by an error of Watcher.Query that concerns all schemas.
	ErrDisconnected = errors.New("the database is unreachable")
)

// Link connects a public value to a Site without exposing it.
type Link struct{ site *Site }

// New returns a link to a site without pools.
func New(b *Budget) Link { return Link{&Site{budget: b}} }

// Of returns the site of a link. For the zero Link, that is a new one without a limit.
func Of(l Link) *Site {
	if l.site == nil {
		return New(NewBudget(math.MaxInt32)).site
	}
	return l.site
}

// PoolSize returns the default for the most connections of a pool.
func (s *Site) PoolSize() int { return s.budget.poolSize }

// Member returns the place in the budget for a new pool, which Add then joins.
func (s *Site) Member() *Member { return s.budget.Member(s.Server) }

// Add adds a pool to the site and the budget.
func (s *Site) Add(m *Member, pool Pool) {
	m.looks = s.Postgres() == nil
	m.Join(pool, false)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.members = append(s.members, m)
}

// SetPostgres declares that the store is on PostgreSQL.
func (s *Site) SetPostgres(p *Postgres) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.postgres = p
}

// Postgres returns the value of SetPostgres, or nil.
func (s *Site) Postgres() *Postgres {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.postgres
}

func (s *Site) pools() []*Member {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.members
}

// Busy reports whether a connection is in use, or is being opened.
func (s *Site) Busy() bool {
	for _, m := range s.pools() {
		if open, idle := m.pool.Count(); open > idle {
			return true
		}
	}
	return false
}

// SetFailing records whether the database fails to answer.
func (s *Site) SetFailing(failing bool) {
	for _, m := range s.pools() {
		m.SetFailing(failing)
	}
}

// CloseIdle closes the unused connections.
func (s *Site) CloseIdle() {
	for _, m := range s.pools() {
		m.pool.CloseIdle(math.MaxInt)
	}
}

// Close closes the pools. It may wait for connections that are in use.
func (s *Site) Close() {
	for _, m := range s.pools() {
		m.Leave()
	}
}
