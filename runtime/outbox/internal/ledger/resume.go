package ledger

import (
	"cmp"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

const (
	resumeKeys = 64 // keys read at once
	// maxResumed is how many keys are read individually between two rewinds: the reads of each key
	// together pass over all pending events of the shard.
	maxResumed = 256
	// The heads of held keys are read every recheckPeriod, unless that would take more than one
	// part in recheckFactor of the reader's time.
	recheckPeriod, recheckFactor = 3 * time.Second, 50
)

// Resumption is a read of keys that are no longer held.
type Resumption struct {
	Keys  []eventstore.KeyRead
	Bytes int     // limit of the payloads that come with the read of each key
	lanes []*lane // for which the keys are read

	// joined has, for each of those lanes, all lanes of its key whose skipped events the read
	// covers.
	joined map[*lane][]*lane
	// known has the events that were in flight, since they may be settled before the read returns.
	known map[int64]bool
}

// Resumable returns keys that are no longer held, and which of their events to read.
func (l *Ledger) Resumable() (r Resumption) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.rewindWanted && l.tooManyByKey() {
		return r
	}
	l.resume = l.resumeFrom(l.resume, &r)
	resumed := len(r.Keys)
	l.rechecks = l.resumeFrom(l.rechecks, &r)
	if resumed > 0 { // rechecks need no payloads
		r.Bytes = l.freeBytes() / len(r.Keys)
	}
	if len(r.Keys) > 0 {
		r.known = make(map[int64]bool, l.inFlight)
		for _, s := range l.shards {
			for seq := range s.flight {
				r.known[seq] = true
			}
		}
	}
	return r
}

// tooManyByKey reports whether a rewind costs less than reading the keys individually.
func (l *Ledger) tooManyByKey() bool {
	return len(l.resume) > 0 && l.byKey+len(l.resume) > maxResumed
}

// resumeFrom adds lanes of a queue to r, and returns those that must stay in the queue.
func (l *Ledger) resumeFrom(queue []*lane, r *Resumption) []*lane {
	rest := queue[:0]
	for _, lane := range queue {
		switch s := lane.shard; {
		case s.leaving || l.shards[s.Shard] != s || !lane.mayResume() ||
			l.followsAbsent(s, lane.key, lane.next):
			lane.resuming, lane.recheck = false, false
		case len(r.Keys) == resumeKeys || r.readsKeyOf(lane) || !l.isReadyToResume(lane):
			rest = append(rest, lane)
		default:
			limit := l.room(min(len(queue), resumeKeys), l.laneLimit)
			if lane.recheck {
				limit = 1
			}
			r.add(lane, limit)
			rest = append(rest, lane) // until AcceptResumed has read all of it
		}
	}
	clear(queue[len(rest):])
	return rest
}

// isReadyToResume reports whether the skipped events of a lane can be read now.
func (l *Ledger) isReadyToResume(of *lane) bool {
	// Until a rewind has come this far, earlier events of the key's other lanes may be unknown.
	if of.inFlight > 0 || of.next > of.shard.covered+1 {
		return false
	}
	// Lanes that lead each other share a read. Each would otherwise get one event at a time.
	return !slices.ContainsFunc(of.shard.lanes[of.key.Text], func(other *lane) bool {
		return other.mayResume() && other.inFlight > 0 && l.leads(other, of.key)
	})
}

// readsKeyOf reports whether the key of a lane is read already. The results of two reads of one key
// could not be told apart.
func (r *Resumption) readsKeyOf(of *lane) bool {
	return slices.ContainsFunc(r.lanes,
		func(m *lane) bool { return m.shard == of.shard && m.key.Text == of.key.Text })
}

// add reads the key of a lane from its first skipped event.
func (r *Resumption) add(of *lane, limit int) {
	s := of.shard
	r.lanes = append(r.lanes, of)
	r.Keys = append(r.Keys, eventstore.KeyRead{
		Shard: s.Shard, Key: of.key.Text, From: of.next, To: s.top, Limit: limit,
	})

	if r.joined == nil {
		r.joined = map[*lane][]*lane{}
	}
	for _, m := range s.lanes[of.key.Text] {
		if m.mayResume() && m.inFlight == 0 && m.next >= of.next {
			r.joined[of] = append(r.joined[of], m)
		}
	}
}

// AcceptResumed puts the items of a read of keys in flight. Items of one key are adjacent and
// ascending.
func (l *Ledger) AcceptResumed(
	r Resumption, items []eventstore.Item, charged map[int64]bool, now time.Time,
) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, lane := range r.lanes {
		n, key := 0, r.Keys[i]
		for n < len(items) && items[n].Shard == key.Shard && items[n].Key == key.Key {
			n++
		}
		if n < key.Limit && !lane.recheck { // a key with a backlog counts once, at its last read
			l.byKey++
		}
		if s := lane.shard; !s.leaving && l.shards[s.Shard] == s {
			read := keyResult{items: items[:n], more: n == key.Limit, known: r.known}
			l.resumeLanes(r.joined[lane], read, charged, now)
		}
		items = items[n:]
	}
}

// keyResult is the result of the read of one key.
type keyResult struct {
	items []eventstore.Item
	more  bool // the key may have events after the items
	known map[int64]bool
}

// resumeLanes forgets what some lanes of a key have skipped, and accepts the events of that key as
// a read of its shard would.
func (l *Ledger) resumeLanes(lanes []*lane, r keyResult, charged map[int64]bool, now time.Time) {
	s, nexts := lanes[0].shard, make([]int64, len(lanes))
	for n, lane := range lanes {
		nexts[n], lane.next = lane.next, 0
	}

	var last int64
	for n := range r.items {
		i := &r.items[n]
		last = i.Seq
		// An unordered event does not wait for its key, and is read with all others.
		if !i.Policy.Unordered && !r.known[i.Seq] {
			l.acceptItem(s, i, charged[i.Seq], now)
		}
	}

	for n, lane := range lanes {
		lane.recheck = lane.recheck && r.more && nexts[n] > last
		if r.more { // a lane whose events were all foregone has been disposed of
			lanes[n] = s.laneOf(lane.key)
			lanes[n].skip(max(nexts[n], last+1))
		}
	}
	for _, lane := range lanes {
		l.review(lane)
		l.dispose(lane)
	}
}

// NoteKeyRead records how long a read of keys has taken.
func (l *Ledger) NoteKeyRead(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.keyReads += took
}

// RecheckHeads has the heads of held lanes read again at intervals: an operator or another process
// may have removed them or made them due. The interval grows with the time that those reads take,
// up to sweepPeriod.
func (l *Ledger) RecheckHeads(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.rechecked) < min(max(recheckPeriod, recheckFactor*l.keyReads), sweepPeriod) {
		return
	}
	l.rechecked, l.keyReads = now, 0
	for _, s := range l.shards {
		for lane := range s.allLanes {
			if lane.head != 0 && lane.inFlight == 0 {
				lane.skipHead()
				lane.recheck = !lane.resuming
				l.resumeLater(lane)
			}
		}
	}

	// A store may scan from the first head of a read to its last, so neighbours share a read.
	slices.SortFunc(l.rechecks, func(a, b *lane) int { return cmp.Compare(a.next, b.next) })
}
