package connbudget

import (
	"cmp"
	"slices"
	"time"
)

// reserveTimeout is how long a pool waits before it may use some of the room kept for others.
const reserveTimeout = time.Second

// dispatch admits the waiters that fit. Urgent ones come first, and then pools with fewer
// connections. It reports whether it must be called again.
func (b *Budget) dispatch() bool {
	u := b.count()
	order := slices.SortedStableFunc(slices.Values(b.queue),
		func(a, b *waiter) int { return cmp.Compare(a.rank(), b.rank()) })
	if slices.ContainsFunc(order, (*waiter).isStarved) {
		b.starved = time.Now()
	}
	for _, w := range order {
		if u.busy >= w.ceiling(b.limit) || u.failing.excludes(w, b.limit) || !b.fitQuotas(&u, w) {
			continue
		}
		if u.fills(w, b.limit) {
			b.evict(&u, func(m *Member) bool { return m.server == w.server && m.spare() > 0 })
			if u.fills(w, b.limit) {
				continue
			}
		}
		if u.total >= w.limit(b.limit) {
			if !b.evict(&u, (*Member).hasIdle) {
				break
			} else if u.total >= w.limit(b.limit) {
				continue
			}
		}
		if u.change(w.Member, 1, 0); u.total > ordinary(b.limit) {
			w.lent.Store(true)
			b.borrowed.Store(true)
		}
		w.waiting, w.admitted = w.waiting-1, time.Now()
		b.queue = slices.DeleteFunc(b.queue, func(o *waiter) bool { return o == w })
		close(w.granted)
	}
	// A connection that was opened for a lease must not remain in its pool for other work.
	borrowed := u.total > ordinary(b.limit)
	if borrowed {
		b.evict(&u, (*Member).hasIdle)
	} else if b.borrowed.Swap(false) {
		for _, m := range b.members {
			m.lent.Store(false)
		}
	}
	return len(b.queue) > 0 || borrowed
}

// usage counts connections.
type usage struct {
	total, busy int
	byServer    map[string]int // the busy and spare ones
	failing     hung
}

func (b *Budget) count() usage {
	u := usage{byServer: map[string]int{}}
	for _, q := range b.quotas {
		q.total, q.busy = 0, 0
	}
	for _, m := range b.members {
		open, idle := m.pool.Count()
		m.used, m.idle = max(0, open-m.waiting), idle
		u.add(m, 1)
	}
	return u
}

// add adds a member's connections, or subtracts them if sign is -1.
func (u *usage) add(m *Member, sign int) {
	busy := m.used - m.idle
	u.total, u.busy = u.total+sign*m.used, u.busy+sign*busy
	u.failing.add(m, sign*busy)
	for _, q := range m.quotas {
		q.total, q.busy = q.total+sign*m.used, q.busy+sign*busy
	}
	if m.server != "" || !m.evictLast {
		u.byServer[m.server] += sign * (busy + m.spare())
	}
}

// change records that a member has more connections, and more idle ones.
func (u *usage) change(m *Member, used, idle int) {
	u.add(m, -1)
	m.used, m.idle = m.used+used, m.idle+idle
	u.add(m, 1)
}

func (m *Member) hasIdle() bool { return m.idle > 0 }

// spare returns the number of idle connections, without one that looks for a database's work.
func (m *Member) spare() int {
	if m.evictLast || m.looks {
		return max(0, m.idle-1)
	}
	return m.idle
}

// fills reports whether the waiter's server is one of several, and has its share of the
// connections. It can hang for a while before it counts as failing, and they all become busy.
func (u *usage) fills(w *waiter, limit int) bool {
	if w.server == "" || w.urgent || w.evictLast || len(u.byServer) < 2 {
		return false
	}
	reserve := max(1, limit/16)
	switch busy := w.used - w.idle; { // see ceiling
	case busy == 1:
		reserve = 0
	case busy > 1 && time.Since(w.since) >= reserveTimeout:
		reserve /= 2
	}
	return u.byServer[w.server] >= limit-limit/4-reserve
}

func (w *waiter) isStarved() bool {
	return w.used == 0 && !w.failing && time.Since(w.since) >= starvedAfter
}

func (w *waiter) rank() int {
	if w.urgent {
		return -1
	}
	return w.used
}

// ordinary returns the part of a limit that is not kept for the renewal of leases.
func ordinary(limit int) int { return limit - max(1, limit/16) }

func (w *waiter) limit(all int) int {
	if w.urgent {
		return all
	}
	return ordinary(all)
}

// ceiling returns the number of busy connections from which a pool may not open another. Large
// pools leave room for small ones. The last connections are for pools that are using one, since a
// transaction may need a second connection in order to finish. A large pool may need one for the
// same reason, so its ceiling rises after a wait.
func (w *waiter) ceiling(all int) int {
	limit := w.limit(all)
	small := ordinary(limit)
	switch busy := w.used - w.idle; {
	case w.urgent, busy == 1:
		return limit
	case busy <= 0:
		return small
	case time.Since(w.since) >= reserveTimeout:
		return (large(limit) + small) / 2
	}
	return large(limit)
}

func large(limit int) int { return limit - max(2, limit/5) }

// hung counts the busy connections to failing databases, and those of watchers among them.
type hung struct{ all, evictLast int }

func (h *hung) add(m *Member, n int) {
	if m.failing {
		h.all += n
		if m.evictLast {
			h.evictLast += n
		}
	}
}

// excludes reports whether a failing database must wait for a connection. Slow work must not keep
// out a lease's renewal, or the watcher that would end a failure.
func (h hung) excludes(w *waiter, limit int) bool {
	switch {
	case !w.failing:
		return false
	case w.urgent:
		return h.all >= limit-limit/8
	case w.evictLast:
		return h.evictLast >= max(1, limit/4) || h.evictLast > 0 && h.all >= limit-limit/4
	}
	return h.all >= max(1, limit/4)
}

// evict closes an idle connection of an eligible member, and reports whether there was one. Some
// pools close the connection only later.
func (b *Budget) evict(u *usage, eligible func(*Member) bool) bool {
	var victim *Member
	for _, m := range b.members {
		if eligible(m) && (victim == nil || m.yieldsBefore(victim)) {
			victim = m
		}
	}
	if victim == nil {
		return false
	}
	victim.pool.CloseIdle(1)
	open, _ := victim.pool.Count()
	closed := min(1, max(0, victim.used-(open-victim.waiting)))
	u.change(victim, -closed, -1)
	b.evicted = time.Now()
	return true
}

func (m *Member) yieldsBefore(other *Member) bool {
	if m.evictLast != other.evictLast {
		return other.evictLast
	}
	return cmp.Or(cmp.Compare(other.idle, m.idle), m.admitted.Compare(other.admitted)) < 0
}
