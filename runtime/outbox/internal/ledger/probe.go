package ledger

import (
	"cmp"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// maxPassedOver is how many attempts may overtake the event that failed longest ago.
const maxPassedOver = 4

// failure returns the failures of the lane's first event.
func (l *lane) failure() failure { return l.shard.failures[l.queue[0].Seq] }

// compareProbes orders the events of an open breaker. Those that failed least come first, so that
// probes rotate, and among them the newest, which is least like those that opened the breaker.
// If calls hang, failed events take turns instead, because trials keep adding newer ones.
func (t *topic) compareProbes(a, b *lane) int {
	f, g := a.failure(), b.failure()
	if t.hangs && f.count == g.count && f.started != g.started {
		return cmp.Compare(f.started, g.started)
	}
	return cmp.Or(f.count-g.count, cmp.Compare(b.queue[0].Seq, a.queue[0].Seq))
}

// waitedLonger compares two events by their last failures, and then by their age.
func waitedLonger(a, b *lane) bool {
	return cmp.Or(cmp.Compare(a.failure().started, b.failure().started),
		cmp.Compare(a.queue[0].Seq, b.queue[0].Seq)) < 0
}

// longestWaiting returns the lane that has waited longest of the failed or the untried, or nil.
func (t *topic) longestWaiting(failed bool) (first *lane) {
	for _, l := range t.ready {
		if t.offers(l) && (l.failure().count > 0) == failed &&
			(first == nil || waitedLonger(l, first)) {
			first = l
		}
	}
	return first
}

// sortProbes puts the given lanes first, and then the best probes. It ignores nil.
func (t *topic) sortProbes(first ...*lane) {
	t.ready = slices.DeleteFunc(t.ready, func(l *lane) bool { return !t.offers(l) })
	slices.SortFunc(t.ready, func(a, b *lane) int {
		return cmp.Or(slices.Index(first, b)-slices.Index(first, a), t.compareProbes(a, b))
	})
	t.ready = slices.Compact(t.ready)
}

// chooseProbe puts the next event of an open breaker first. A stream of new events that fail must
// not starve the others, so the oldest untried and the longest failed event get turns too.
func (t *topic) chooseProbe(now time.Time) {
	failed := t.longestWaiting(true)
	switch {
	case t.passedOver >= maxPassedOver && failed != nil && t.closed(now):
		t.sortProbes(failed)
	case t.passedOver%2 == 1:
		t.sortProbes(t.longestWaiting(false))
	default:
		t.sortProbes()
	}
	t.passedOver++
	if len(t.ready) > 0 && t.ready[0] == failed {
		t.passedOver = 0
	}
}

// prefers reports whether the breaker is open, and chooseProbe would take i before one in memory.
func (t *topic) prefers(s *shard, i *storage.Item) bool {
	if !t.isOpen() || i.Interrupted || s.lanes[i.OrderingKey()] != nil {
		return false
	}
	candidate := &lane{shard: s, queue: []*Event{{Item: i}}}
	longest := t.longestWaiting(candidate.failure().count > 0)
	return longest == nil || waitedLonger(candidate, longest) || slices.ContainsFunc(t.ready,
		func(l *lane) bool { return t.offers(l) && t.compareProbes(candidate, l) < 0 })
}
