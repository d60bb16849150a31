// Package connbudget keeps the connection pools of all of a service's stores within one budget.
package connbudget

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"
)

// IdleTime is how long a pool keeps an unused connection.
const IdleTime = 10 * time.Second

// Pools is the connection pools of one store.
type Pools struct {
	budget  *Budget
	Address // set before calling Member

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
	// reports whether they can be expected. It listens through a proxy only if direct is set.
	Listen(ctx context.Context, channel string, direct bool, notify func(message string)) bool
	// ReadOnly reports whether the server has announced that the session cannot write.
	ReadOnly() bool
	// Wait returns when ctx ends.
	Wait(ctx context.Context)
}

var (
	// ErrSlow is wrapped by an error of Watcher.Query if the tables were locked or slow to read.
	ErrSlow = errors.New("the store answers slowly")
	// ErrDisconnected is wrapped by an error of Watcher.Query that concerns all schemas.
	ErrDisconnected = errors.New("the database is unreachable")
)

// Link connects a public value to Pools without exposing them.
type Link struct{ pools *Pools }

// New returns a link to an empty set of pools.
func New(b *Budget) Link { return Link{&Pools{budget: b}} }

// Of returns the pools of a link. For the zero Link, they are a new set without a limit.
func Of(l Link) *Pools {
	if l.pools == nil {
		return New(NewBudget(math.MaxInt32)).pools
	}
	return l.pools
}

// PoolSize returns the default for the most connections of a pool.
func (s *Pools) PoolSize() int { return s.budget.poolSize }

// Member returns the place in the budget for a new pool, which Add then joins.
func (s *Pools) Member() *Member { return s.budget.Member(s.Address) }

// Add adds a pool to s and the budget.
func (s *Pools) Add(m *Member, pool Pool) {
	m.looks = s.Postgres() == nil
	m.Join(pool, false)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.members = append(s.members, m)
}

// SetPostgres declares that the store is on PostgreSQL.
func (s *Pools) SetPostgres(p *Postgres) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.postgres = p
}

// Postgres returns the value of SetPostgres, or nil.
func (s *Pools) Postgres() *Postgres {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.postgres
}

func (s *Pools) all() []*Member {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.members
}

// Busy reports whether a connection is in use, or is being opened.
func (s *Pools) Busy() bool {
	for _, m := range s.all() {
		if open, idle := m.pool.Count(); open > idle {
			return true
		}
	}
	return false
}

// SetFailing records whether the database fails to answer.
func (s *Pools) SetFailing(failing bool) {
	for _, m := range s.all() {
		m.SetFailing(failing)
	}
}

// CloseIdle closes the unused connections.
func (s *Pools) CloseIdle() {
	for _, m := range s.all() {
		m.pool.CloseIdle(math.MaxInt)
	}
}

// Close closes the pools. It may wait for connections that are in use.
func (s *Pools) Close() {
	for _, m := range s.all() {
		m.Leave()
	}
}
