package ledger

import (
	"cmp"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// extraInterval separates extra probes. Their two kinds take turns, and a sweep finds one of each.
const extraInterval = sweepPeriod / 2

// failure returns the failures of the lane's first event.
func (l *lane) failure() failure { return l.shard.failures[l.queue[0].Seq] }

// hasFailed also counts refusals, which failure does not.
func (l *lane) hasFailed() bool { return l.failure().count > 0 || l.queue[0].Attempts > 0 }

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

// offersUntried is offers for an event without an unexplained failure.
func (t *topic) offersUntried(l *lane) bool { return t.offers(l) && l.failure().count == 0 }

// sortProbes puts the best probe first, and the oldest of the events that may end the process.
func (t *topic) sortProbes() {
	sort := func(q fifo, compare func(a, b *lane) int) fifo {
		q = slices.DeleteFunc(q, func(l *lane) bool { return !t.offers(l) })
		slices.SortFunc(q, compare)
		return slices.Compact(q)
	}
	t.ready = sort(t.ready, t.compareProbes)
	t.isolated = sort(t.isolated,
		func(a, b *lane) int { return cmp.Compare(a.queue[0].Seq, b.queue[0].Seq) })
}

// waitedLonger compares two events by their last failures, and then by their age.
func waitedLonger(a, b *lane) bool {
	return cmp.Or(cmp.Compare(a.failure().started, b.failure().started),
		cmp.Compare(a.queue[0].Seq, b.queue[0].Seq)) < 0
}

// longestWaiting returns the lane that has waited longest of the failed or the others, or nil.
func (t *topic) longestWaiting(failed bool) (first *lane) {
	for _, l := range t.ready {
		if t.offers(l) && l.hasFailed() == failed && (first == nil || waitedLonger(l, first)) {
			first = l
		}
	}
	return first
}

// chooseProbe puts the next event of an open breaker first. At intervals, one that has waited
// longest gets an extra probe, because a stream of new events that fail would starve it. The extra
// probe is a trial, so the regular probe that is due starts too.
func (t *topic) chooseProbe(now time.Time) {
	t.sortProbes()
	if !t.closed(now) || now.Before(t.nextExtra) {
		return
	}
	t.extraFailed = !t.extraFailed
	if i := slices.Index(t.ready, t.longestWaiting(t.extraFailed)); i > 0 {
		t.ready[0], t.ready[i] = t.ready[i], t.ready[0]
		t.extra, t.nextExtra = true, now.Add(extraInterval)
	}
}

// prefers reports whether i should be kept although the topic is full: it has waited longer than
// the events in memory, or is a better probe. A silent topic first works off a long queue.
func (t *topic) prefers(s *shard, i *eventstore.Item) bool {
	if s.find(i.Order()) != nil || !t.isOpen() && len(t.ready) > 2*breakerWaiting {
		return false
	}
	if i.Interrupted {
		return !slices.ContainsFunc(t.isolated,
			func(l *lane) bool { return t.offers(l) && l.queue[0].Seq < i.Seq })
	}
	candidate := &lane{shard: s, queue: []*Event{{Item: i}}}
	longest := t.longestWaiting(candidate.hasFailed())
	if longest == nil || waitedLonger(candidate, longest) {
		return true
	}
	return t.isOpen() && slices.ContainsFunc(t.ready,
		func(l *lane) bool { return t.offers(l) && t.compareProbes(candidate, l) < 0 })
}
