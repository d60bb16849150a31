package ledger

import (
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
)

// A key has a lane for each of its tenants and topics. An event waits for the earlier events of
// another lane if the tenants of the two lanes overlap, unless that lane has another topic and is
// failing.
//
// An event waits in memory only for events that are in memory too. Behind an absent event, which is
// the head of a lane or has been skipped, it is skipped as well. Ledger.review restores that rule
// after each change to a lane.

// firstAbsent returns the lane's head or its first skipped event, or 0 if it has neither.
func (l *lane) firstAbsent() int64 { return earlier(l.head, l.next) }

// first returns the lane's first event that has not been published, or 0.
func (l *lane) first() int64 {
	if len(l.queue) == 0 {
		return l.firstAbsent()
	}
	return earlier(l.firstAbsent(), l.queue[0].Seq)
}

// earlier returns the lower of two seqs, either of which may be 0 for none.
func earlier(a, b int64) int64 {
	if a == 0 || b == 0 {
		return a + b
	}
	return min(a, b)
}

// isBefore reports whether there is an event a, and it precedes b.
func isBefore(a, b int64) bool { return a != 0 && a < b }

// isFailing reports whether a lane waits because of a failure in its topic. A row without a topic
// may have been meant for any, so no topic passes it.
func (l *Ledger) isFailing(of *lane) bool {
	if of.key.Topic == "" {
		return false
	}
	if t := l.topics[of.key.Topic]; of.hasFailedHead || t != nil && t.isOpen() {
		return true
	}
	return slices.ContainsFunc(of.shard.lanes[of.key.Text], func(other *lane) bool {
		return other.key.IsOrderedWith(of.key) && isBefore(other.first(), of.first()) &&
			l.isFailing(other)
	})
}

// leads reports whether the events of a key wait for the earlier ones of another lane.
func (l *Ledger) leads(other *lane, key ordering.Key) bool {
	return other.key != key && other.key.IsRelatedTo(key) &&
		(other.key.Topic == key.Topic || !l.isFailing(other))
}

// firstAhead returns the lowest position among the lanes that lead a key, or 0.
func (l *Ledger) firstAhead(s *shard, key ordering.Key, position func(*lane) int64) (seq int64) {
	for _, other := range s.lanes[key.Text] {
		if l.leads(other, key) {
			seq = earlier(seq, position(other))
		}
	}
	return seq
}

// followsAbsent reports whether an event has to wait for an absent event of another lane.
func (l *Ledger) followsAbsent(s *shard, key ordering.Key, seq int64) bool {
	return isBefore(l.firstAhead(s, key, (*lane).firstAbsent), seq)
}

// review advances a lane that has changed, and the lanes that the change can affect.
func (l *Ledger) review(changed *lane) {
	lanes := changed.shard.lanes[changed.key.Text]
	if len(lanes) <= 1 && (len(lanes) == 0 || lanes[0] == changed) {
		l.advance(changed)
		return
	}

	// A lane that belongs to all tenants passes a change on from one tenant to another.
	affectsAll := slices.ContainsFunc(lanes, func(m *lane) bool { return m.key.Tenant == "" })
	for again := true; again; {
		again = false
		for _, m := range lanes {
			if affectsAll || m.key.IsRelatedTo(changed.key) {
				again = l.dropBehindAbsent(m) || again
				l.advance(m)
			}
		}
	}
}

// reviewTopic lets other topics pass the lanes of a topic whose breaker has opened.
func (l *Ledger) reviewTopic(t *topic) {
	for _, s := range l.shards {
		for lane := range s.allLanes {
			if lane.key.Topic == t.name {
				l.review(lane)
			}
		}
	}
}

// dropBehindAbsent drops the queued events that follow an absent event of another lane, and reports
// whether there were any.
func (l *Ledger) dropBehindAbsent(m *lane) bool {
	if len(m.queue) == 0 {
		return false
	}
	absent := l.firstAhead(m.shard, m.key, (*lane).firstAbsent)
	from := slices.IndexFunc(m.queue,
		func(e *Event) bool { return !e.taken && isBefore(absent, e.Seq) })
	if from < 0 {
		return false
	}
	if m.queue[from].Seq == m.head {
		m.skipHead()
	}
	l.dropFrom(m, from)
	return true
}

// advance offers a lane's first event to the workers, or has its skipped events read, if no other
// lane is ahead of it.
func (l *Ledger) advance(m *lane) {
	switch {
	case m.publishing || m.isOffered:
	case len(m.queue) > 0:
		if !isBefore(l.firstAhead(m.shard, m.key, (*lane).first), m.queue[0].Seq) {
			l.push(m)
		}
	case m.mayResume() && !m.resuming && !l.followsAbsent(m.shard, m.key, m.next):
		l.resumeLater(m)
	}
}
