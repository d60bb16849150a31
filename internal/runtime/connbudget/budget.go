package connbudget

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
)

// Budget limits the connections of many pools. A pool asks before it connects. At the limit, an
// idle connection of any pool is closed to make room, since a connection serves only one store.
type Budget struct {
	limit      int
	poolSize   int
	leavesRoom bool        // see LeaveRoom
	borrowed   atomic.Bool // connections that are kept for leases are open

	mu      sync.Mutex
	members []*Member
	quotas  map[quotaKey]*quota
	queue   []*waiter
	polling bool
	evicted time.Time
	starved time.Time // when a pool had last waited for starvedAfter, or been refused
}

// NewBudget returns a budget of limit connections.
func NewBudget(limit int) *Budget {
	return &Budget{limit: limit, poolSize: basePoolSize, quotas: map[quotaKey]*quota{}}
}

// LeaveRoom makes the budget keep some of each PostgreSQL server's connections free. The commands
// do not call it, because that room is meant for them. It must precede the first connection.
func (b *Budget) LeaveRoom() { b.leavesRoom = true }

// basePoolSize is the size of a store's pool, apart from the connections for its jobs.
const basePoolSize = 10

// AllowForJobs enlarges the pools that are opened afterwards, so that running jobs cannot fill one
// and keep their own leases from being renewed.
func (b *Budget) AllowForJobs(workers int) { b.poolSize = basePoolSize + workers }

// Pool is a connection pool.
type Pool interface {
	// Count returns the number of connections, including those that wait in Member.Admit, and the
	// number of idle ones.
	Count() (open, idle int)
	// CloseIdle closes up to n idle connections.
	CloseIdle(n int)
	// Close closes the pool.
	Close()
}

// Member is a pool's part in a budget.
type Member struct {
	budget *Budget
	lent   atomic.Bool // it has opened one of the connections that are kept for leases
	looks  bool        // its database has no watcher, so the poller uses this pool
	server string      // the address of its database, or "" if that is unknown
	quotas [scopes]*quota

	// The budget's mutex guards these.
	pool       Pool
	evictLast  bool // its idle connections are the last to be closed
	failing    bool // its database does not answer
	waiting    int
	admitted   time.Time
	used, idle int // as last counted
}

type waiter struct {
	*Member
	urgent  bool
	since   time.Time
	granted chan struct{}
}

// Member returns a member without a pool.
func (b *Budget) Member(a Address) *Member {
	return &Member{budget: b, server: a.Server, quotas: b.quotasOf(a)}
}

// Join adds the member's pool to the budget. It must precede Admit.
func (m *Member) Join(pool Pool, evictLast bool) {
	m.budget.mu.Lock()
	defer m.budget.mu.Unlock()
	m.pool, m.evictLast = pool, evictLast
	m.budget.members = append(m.budget.members, m)
}

// Leave closes the pool, and removes it from the budget.
func (m *Member) Leave() {
	m.pool.Close()
	m.budget.mu.Lock()
	defer m.budget.mu.Unlock()
	m.budget.members = slices.DeleteFunc(m.budget.members, func(o *Member) bool { return o == m })
}

// SetFailing records whether the member's database fails to answer.
func (m *Member) SetFailing(failing bool) {
	m.budget.mu.Lock()
	defer m.budget.mu.Unlock()
	m.failing = failing
}

// Admit waits until the pool may open a connection. An overflow connection uses the pool's hooks,
// but does not belong to the pool, and so does not wait.
func (m *Member) Admit(ctx context.Context) error {
	if env.IsBeyondBudget(ctx) {
		return nil
	}
	b, w := m.budget, &waiter{m, env.IsUrgent(ctx), time.Now(), make(chan struct{})}
	b.mu.Lock()
	m.waiting, b.queue = m.waiting+1, append(b.queue, w)
	if !b.polling { // otherwise others are waiting too
		if b.polling = b.dispatch(); b.polling {
			go b.poll()
		}
	}
	b.mu.Unlock()
	select {
	case <-w.granted:
		return nil
	case <-ctx.Done():
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if at := slices.Index(b.queue, w); at >= 0 {
		m.waiting, b.queue = m.waiting-1, slices.Delete(b.queue, at, at+1)
	}
	return fmt.Errorf("wait for one of the %d connections that the stores share: %w",
		b.available(), ctx.Err())
}

// MustYield reports whether the caller must open a connection rather than reuse one. It might
// otherwise take one that was opened for a lease, and keep it for long.
func (m *Member) MustYield(ctx context.Context) bool {
	return m.budget.borrowed.Load() && m.lent.Load() && !env.IsUrgent(ctx)
}

// Crowded reports whether so many connections are busy that the rest should go to brief work.
func (b *Budget) Crowded() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	u := b.count()
	return u.busy-u.failing.all >= large(ordinary(b.available()))
}

// Short reports whether the budget has recently made a pool wait or give up a connection.
func (b *Budget) Short() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.queue) > 0 || time.Since(b.evicted) < time.Second
}

const (
	// starvedAfter is the wait from which the budget counts as exhausted.
	starvedAfter = 3 * time.Second
	// starvedMemory covers the pauses between attempts that time out.
	starvedMemory = 20 * time.Second
)

// Starved reports whether a healthy store has recently waited seconds for its first connection,
// or a server has refused a connection.
func (b *Budget) Starved() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return time.Since(b.starved) < starvedMemory
}

// poll dispatches for as long as is needed. Pools do not report that a connection has become idle.
func (b *Budget) poll() {
	for more := true; more; {
		time.Sleep(time.Millisecond + time.Duration(b.size())*10*time.Microsecond)
		b.mu.Lock()
		b.polling = b.dispatch()
		more = b.polling
		b.mu.Unlock()
	}
}

func (b *Budget) size() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.members)
}
