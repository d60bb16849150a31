package connbudget

import (
	"math"
	"slices"
	"time"
)

// Scope is the part of a server to which one of its limits on connections applies. A limit on one
// tenant's role or database must not reduce the connections of other tenants.
type Scope int

// The scopes of limits.
const (
	OfServer Scope = iota
	OfRole
	OfDatabase
	scopes
)

// Address identifies a database and the role that uses it. Unknown parts are empty.
type Address struct{ Server, Role, Database string }

const (
	// minQuota is the least that a process keeps of a server that is nearly full. After a refusal
	// it keeps at least half as many.
	minQuota = 8
	// regainInterval is the time in which a quota grows by one connection after a refusal.
	regainInterval = 5 * time.Second
	// These are the least times between two counts of a server's connections.
	countOnConnect, countOnPoll = 200 * time.Millisecond, time.Second
)

// quota is the number of connections that a server, role or database can spare for this process.
// The budget's mutex guards it.
type quota struct {
	size        int       // 0 while no limit is known
	refused     time.Time // zero unless a refusal has set the size
	counted     time.Time
	total, busy int // the connections of its members, as last counted
}

func (q *quota) limit() int {
	switch {
	case q.size == 0:
		return math.MaxInt32
	case q.refused.IsZero():
		return q.size
	}
	return q.size + int(time.Since(q.refused)/regainInterval)
}

type quotaKey struct {
	scope        Scope
	server, name string
}

func (b *Budget) quotasOf(a Address) (all [scopes]*quota) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for scope, name := range [scopes]string{OfRole: a.Role, OfDatabase: a.Database} {
		key := quotaKey{Scope(scope), a.Server, name}
		if b.quotas[key] == nil {
			b.quotas[key] = new(quota)
		}
		all[scope] = b.quotas[key]
	}
	return all
}

// Refused records that the server has refused a connection because it has too many. The process
// gives up a quarter of its connections in that scope, so that operators can connect.
func (m *Member) Refused(scope Scope) {
	b, q := m.budget, m.quotas[scope]
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(q.refused) < time.Second { // attempts that began together fail together
		return
	}
	u := b.count()
	q.size = max(minQuota/2, min(q.total, q.limit())*3/4)
	q.refused, b.starved = time.Now(), time.Now()
	b.shrink(&u, q, q.size)
}

// ShouldCount reports whether the caller should count the server's connections for Counted. A
// connection that is not new does so only while the process has several.
func (m *Member) ShouldCount(isNew bool) bool {
	b, q := m.budget, m.quotas[OfServer]
	b.mu.Lock()
	defer b.mu.Unlock()
	age := time.Since(q.counted)
	if !b.leavesRoom || age < countOnConnect || !isNew && age < countOnPoll {
		return false
	}
	b.count()
	if !isNew && q.total < minQuota/2 {
		return false
	}
	q.counted = time.Now()
	return true
}

// Usable returns how many of the connections that a server allows are not left to operators.
func Usable(allowed int) int { return allowed - min(12, allowed/8) }

// Counted records how many connections the server allows, and how many all its clients have.
func (m *Member) Counted(allowed, open int) {
	b, q := m.budget, m.quotas[OfServer]
	b.mu.Lock()
	defer b.mu.Unlock()
	u, usable := b.count(), Usable(allowed)
	// Another replica sees the same free connections, so each takes half of them.
	size := min(q.total, open) + (usable-open)/2
	// The server has not counted connections that are being opened, so large quotas grow slowly.
	size = min(size, max(usable/2, q.size+2))
	q.size, q.refused = max(minQuota, size), time.Time{}
	b.shrink(&u, q, q.size)
}

// shrink closes idle connections of a quota, and reports whether at most size remain.
func (b *Budget) shrink(u *usage, q *quota, size int) bool {
	for range q.total - size {
		b.evict(u, func(m *Member) bool { return m.idle > 0 && slices.Contains(m.quotas[:], q) })
	}
	return q.total <= size
}

// fitQuotas makes room for a waiter in its quotas, and reports whether there is some. The renewal
// of a lease is tried even without room, because a quota is only an estimate.
func (b *Budget) fitQuotas(u *usage, w *waiter) bool {
	for _, q := range w.quotas {
		limit := q.limit()
		fits := limit >= b.limit || q.busy < w.ceiling(limit) && b.shrink(u, q, limit-1)
		if !fits && !w.urgent {
			return false
		}
	}
	return true
}

// Available returns the budget's limit, or the sum of its servers' quotas if that is lower.
func (b *Budget) Available() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.available()
}

func (b *Budget) available() int {
	sum, seen := 0, map[*quota]bool{}
	for _, m := range b.members {
		if q := m.quotas[OfServer]; !seen[q] && sum < b.limit {
			seen[q] = true
			sum += min(q.limit(), b.limit-sum)
		}
	}
	if sum == 0 {
		return b.limit
	}
	return sum
}
