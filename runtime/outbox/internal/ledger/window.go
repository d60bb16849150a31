package ledger

import (
	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// shard is the state of an owned shard: how far it has been read, and the lanes of its keys.
type shard struct {
	eventstore.Ownership
	readFrom int64 // the next read begins after this seq
	top      int64 // the highest seq seen
	covered  int64 // the reads since the last rewind have passed every event up to this seq
	sweepTo  int64 // until the reads have passed this seq, they are a sweep and need no payloads
	flight   map[int64]*Event
	skipped  map[int64]struct{} // events after readFrom that were read and skipped
	// Events that are due but wait for their key's head, with their keys.
	blockedRetries map[int64]ordering.Key
	// Events that are due but whose topic does not answer, with their topics.
	blockedTopics map[int64]string
	// Number of consecutive attempts without an answer that were not charged, by event.
	unanswered map[int64]int
	failures   map[int64]failure
	lanes      map[string][]*lane // by the text of their key
	recent     int                // bytes of the largest payload of the last read
	busy       bool               // the last read was cut off: there is more
	leaving    bool

	// If the previous owner vanished, as many events up to lastCandidate as it can have had in
	// flight are charged before they are published.
	lastCandidate int64
	candidates    int // how many are left to charge
}

func newShard(o eventstore.Ownership) *shard {
	return &shard{
		Ownership: o,
		flight:    map[int64]*Event{}, skipped: map[int64]struct{}{},
		blockedRetries: map[int64]ordering.Key{}, blockedTopics: map[int64]string{},
		unanswered: map[int64]int{}, lanes: map[string][]*lane{}, busy: true,
		failures: map[int64]failure{},
	}
}

// known appends the seqs after readFrom that have been read already.
func (s *shard) known(seqs []int64) []int64 {
	for seq := range s.flight {
		if seq > s.readFrom {
			seqs = append(seqs, seq)
		}
	}
	for seq := range s.skipped {
		seqs = append(seqs, seq)
	}
	return seqs
}

// cover moves readFrom as far as the read has covered the shard, but not above the watermark.
func (s *shard) cover(
	p Plan, read eventstore.ShardRead, items []eventstore.Item, end eventstore.ReadEnd,
) {
	last := s.top
	if len(items) > 0 {
		s.recent = 0
	}
	for i := range items {
		s.recent = max(s.recent, len(items[i].Payload)+items[i].Omitted)
		s.top = max(s.top, items[i].Seq)
		last = items[i].Seq
	}
	if end == (eventstore.ReadEnd{}) { // the shard was read by itself
		end = eventstore.ReadEnd{Seq: last, More: len(items) >= read.Limit}
	}
	s.busy = end.More
	covered := end.Seq
	if !s.busy {
		covered = max(covered, s.top, p.issued)
	}
	s.covered = max(s.covered, min(covered, s.top))
	s.readFrom = max(s.readFrom, min(p.watermark, covered))
	if covered >= s.lastCandidate || !s.busy {
		s.candidates = 0 // all of them have been read
	}
	if covered >= s.sweepTo || !s.busy {
		s.sweepTo = 0
	}
	for seq := range s.skipped {
		if seq <= s.readFrom {
			delete(s.skipped, seq)
		}
	}
}

// skip notes that an event was read and skipped.
func (s *shard) skip(seq int64) {
	if seq > s.readFrom {
		s.skipped[seq] = struct{}{}
	}
}

// allLanes yields the lanes that have a key. The loop must not dispose of any.
func (s *shard) allLanes(yield func(*lane) bool) {
	for _, lanes := range s.lanes {
		for _, lane := range lanes {
			if !yield(lane) {
				return
			}
		}
	}
}

// find returns the lane of a key, or nil.
func (s *shard) find(key ordering.Key) *lane {
	for _, lane := range s.lanes[key.Text] {
		if lane.key == key {
			return lane
		}
	}
	return nil
}

// laneOf returns the lane of a key. It returns a new one for an event without a key.
func (s *shard) laneOf(key ordering.Key) *lane {
	found := s.find(key)
	if found == nil {
		found = &lane{shard: s, key: key}
		if key.Text != "" {
			s.lanes[key.Text] = append(s.lanes[key.Text], found)
		}
	}
	return found
}
