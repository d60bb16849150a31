package site

import (
	"cmp"
	"slices"
	"time"
)

// patience is how long a pool waits before it may use some of the room that is kept for others.
const patience = time.Second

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
		if u.busy >= w.ceiling(b.limit) || u.failing.excludes(w, b.limit) {
			continue
		}
		if u.fills(w, b.limit) {
			if b.evict(&u, w.server); u.fills(w, b.limit) {
				continue
			}
		}
		if u.total >= w.limit(b.limit) {
			if !b.evict(&u, "") {
				break
			} else if u.total >= w.limit(b.limit) {
				continue
			}
		}
		w.used, w.waiting, w.admitted = w.used+1, w.waiting-1, time.Now()
		u.add(w.Member, 1, 1)
		b.queue = slices.DeleteFunc(b.queue, func(o *waiter) bool { return o == w })
		close(w.granted)
	}
	// A connection that was opened for a lease must not remain in its pool for other work.
	borrowed := u.total > ordinary(b.limit)
	if borrowed {
		b.evict(&u, "")
	}
	return len(b.queue) > 0 || borrowed
}

// usage counts connections.
type usage struct {
	total, busy int
	byServer    map[string]int // the open ones, apart from watchers
	failing     hung
}

func (b *Budget) count() usage {
	u := usage{byServer: map[string]int{}}
	for _, m := range b.members {
		open, idle := m.pool.Count()
		m.used, m.idle = max(0, open-m.waiting), idle
		u.add(m, m.used, m.used-m.idle)
	}
	return u
}

func (u *usage) add(m *Member, open, busy int) {
	u.total, u.busy = u.total+open, u.busy+busy
	if !m.precious {
		u.byServer[m.server] += open
	}
	u.failing.add(m, busy)
}

// fills reports whether the waiter's server is one of several, and has its share of the
// connections. It can hang for a while before it counts as failing, and they all become busy.
func (u *usage) fills(w *waiter, limit int) bool {
	if w.server == "" || w.urgent || w.precious || len(u.byServer) < 2 {
		return false
	}
	share := limit - limit/4
	if w.used-w.idle != 1 && time.Since(w.since) < patience { // see ceiling
		share -= max(1, limit/16)
	}
	return u.byServer[w.server] >= share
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
// transaction may need a second connection in order to finish. A large pool may need one for the same
// reason, so its ceiling rises after a wait.
func (w *waiter) ceiling(all int) int {
	limit := w.limit(all)
	small, large := ordinary(limit), limit-max(2, limit/5)
	switch busy := w.used - w.idle; {
	case w.urgent, busy == 1:
		return limit
	case busy <= 0:
		return small
	case time.Since(w.since) >= patience:
		return (large + small) / 2
	}
	return large
}

// hung counts the busy connections to failing databases, and those of watchers among them.
type hung struct{ all, precious int }

func (h *hung) add(m *Member, n int) {
	if m.failing {
		if h.all += n; m.precious {
			h.precious += n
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
	case w.precious:
		return h.precious >= max(1, limit/4)
	}
	return h.all >= max(1, limit/4)
}

// evict closes an idle connection, and reports whether there was one. Some pools close it only
// later. Unless server is empty, it must be one that counts towards that server's share.
func (b *Budget) evict(u *usage, server string) bool {
	var victim *Member
	for _, m := range b.members {
		eligible := m.idle > 0 && (server == "" || m.server == server && !m.precious)
		if eligible && (victim == nil || m.yieldsBefore(victim)) {
			victim = m
		}
	}
	if victim == nil {
		return false
	}
	victim.pool.CloseIdle(1)
	open, _ := victim.pool.Count()
	closed := min(1, max(0, victim.used-(open-victim.waiting)))
	victim.used, victim.idle, b.evicted = victim.used-closed, victim.idle-1, time.Now()
	u.add(victim, -closed, 0)
	return true
}

func (m *Member) yieldsBefore(other *Member) bool {
	if m.precious != other.precious {
		return other.precious
	}
	return cmp.Or(cmp.Compare(other.idle, m.idle), m.admitted.Compare(other.admitted)) < 0
}
