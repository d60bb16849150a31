package ledger

import (
	"cmp"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

const (
	resumeLimit = 256 // limit of a read of a key that was held
	resumeKeys  = 64  // keys read at once
	// maxResumed is how many keys are read individually between two rewinds: each of these reads
	// passes over all pending events of the shard.
	maxResumed = 256
	// The heads of held keys are read every recheckPeriod, unless that would take more than one
	// part in recheckFactor of the reader's time.
	recheckPeriod, recheckFactor = 3 * time.Second, 50
)

// Resumption is a read of keys that are no longer held.
type Resumption struct {
	Keys  []eventstore.KeyRead
	Bytes int     // limit of the payloads that come with the read of each key
	lanes []*lane // of the keys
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
	l.byKey += resumed
	l.rechecks = l.resumeFrom(l.rechecks, &r)
	if resumed > 0 { // rechecks need no payloads
		r.Bytes = l.freeBytes() / len(r.Keys)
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
		case s.leaving || l.shards[s.Shard] != s || lane.head != 0 || lane.next == 0 ||
			lane.topicIsDown:
			lane.resuming, lane.recheck = false, false
		case len(r.Keys) == resumeKeys || lane.inFlight > 0:
			// Events that are not settled yet could be read a second time.
			rest = append(rest, lane)
		default:
			limit := l.room(resumeKeys, resumeLimit)
			if lane.recheck {
				limit = 1
			}
			r.lanes = append(r.lanes, lane)
			r.Keys = append(r.Keys, eventstore.KeyRead{
				Shard: s.Shard, Key: lane.key, From: lane.next, To: s.top, Limit: limit,
			})
			rest = append(rest, lane) // until AcceptResumed has read all of it
		}
	}
	clear(queue[len(rest):])
	return rest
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
		if s := lane.shard; !s.leaving && l.shards[s.Shard] == s {
			l.resumeLane(lane, items[:n], n == key.Limit, charged, now)
		}
		items = items[n:]
	}
}

func (l *Ledger) resumeLane(
	lane *lane, items []eventstore.Item, more bool, charged map[int64]bool, now time.Time,
) {
	lane.recheck = false
	for n := range items {
		i := &items[n]
		lane.next = i.Seq + 1
		switch {
		case i.Policy.Unordered: // it does not wait for its key, and is read with all others
			continue
		case l.full(i.Topic, now):
			lane.skipUntilRewind(i.Seq)
			return
		case i.NotDue:
			lane.head = i.Seq
		case !l.putInFlight(lane, i, charged[i.Seq]):
			return
		}
		if lane.head != 0 {
			if !more && n == len(items)-1 {
				lane.next = 0
			}
			return
		}
	}
	if !more {
		lane.next = 0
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
		for _, lane := range s.lanes {
			if lane.head != 0 && lane.inFlight == 0 {
				lane.skip(lane.head)
				lane.head, lane.recheck = 0, !lane.resuming
				l.resumeLater(lane)
			}
		}
	}

	// A store may scan from the first head of a read to its last, so neighbours share a read.
	slices.SortFunc(l.rechecks, func(a, b *lane) int { return cmp.Compare(a.next, b.next) })
}
