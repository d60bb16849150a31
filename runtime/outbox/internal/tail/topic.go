package tail

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/internal/checkpoint"
)

const (
	// maxSilence is the longest time without an acknowledgement in which a broker cannot have
	// failed and returned. Behind a proxy, or in a cluster of NATS, no connection shows a failure.
	maxSilence = time.Second
	// maxEras limits the marks of a shard and partition while they cannot be read back.
	maxEras = 8
)

// Topic has the marks of one topic.
type Topic struct {
	Name string

	tracker *Tracker
	shards  map[int32]*shard
	state   state
	row     row

	era        uint64
	connection uint64    // the latest result of Config.Connection
	heardAt    time.Time // when the broker was last known to be in this era
	ackedAt    time.Time // of the latest acknowledgement, or zero

	checker
	// isReplaced is set from the discovery of a replaced topic until its report.
	isReplaced bool
	// lossesInARow counts the losses since the last new connection or failed publish.
	lossesInARow int
}

type state int

const (
	open      state = iota
	lost            // nothing may be published
	resending       // only the lost events may be published
)

// shard has the marks of one shard and topic.
type shard struct {
	marks  []mark
	until  time.Time // see checkpoint.Entry
	isLost bool      // its stored entry has the flag checkpoint.Lost
	// isUnsaved is set if marks were dropped, which the stored entry still has.
	isUnsaved bool
}

type mark struct {
	checkpoint.Mark
	serial int64 // of the tracker, when the mark was recorded
}

// series identifies the marks of which the last one stands for the others.
type series struct {
	partition int32
	era       uint64
}

func seriesOf(m checkpoint.Mark) series { return series{m.Partition, m.Era} }

// newEra is random because eras are stored, and those of different relays must differ.
func newEra() uint64 { return rand.Uint64() }

// The callers of these methods hold the tracker's lock.

// inherit continues a shard from a stored entry.
func (t *Topic) inherit(e checkpoint.Entry) {
	s := &shard{until: e.Until, isLost: e.Flags&checkpoint.Lost != 0}
	for _, m := range e.Marks {
		s.marks = append(s.marks, mark{Mark: m})
	}
	t.shards[e.Shard] = s
	t.doubts++
	if s.isLost {
		t.hold()
	}
}

func (t *Topic) hold() {
	t.state = lost
	t.tracker.config.Wake()
}

// noteOutage begins an era because the broker may have been down.
func (t *Topic) noteOutage() {
	t.era = newEra()
	t.doubts++
	t.lossesInARow = 0
	t.unavailableSince = time.Time{}
}

// noteConnection begins an era if the publisher has opened a connection.
func (t *Topic) noteConnection(connection uint64) {
	if connection > t.connection {
		t.connection = connection
		t.noteOutage()
	}
}

// noteSilence begins an era if the broker has not been heard lately. While checks fail although
// publishes work, each event of a quiet topic would wait for a check, so none is asked for.
func (t *Topic) noteSilence(now time.Time) {
	if now.Sub(t.heardAt) <= maxSilence {
		return
	}
	t.era, t.heardAt = newEra(), now
	if t.failure == nil {
		t.doubts++
	}
}

// lastMarks returns the last mark of each series.
func (t *Topic) lastMarks() map[series]checkpoint.Position {
	last := map[series]checkpoint.Position{}
	for _, s := range t.shards {
		for _, m := range s.marks {
			if known, found := last[seriesOf(m.Mark)]; !found || m.IsAfter(known) {
				last[seriesOf(m.Mark)] = m.Position
			}
		}
	}
	return last
}

// find returns the shard's mark in a series, or nil.
func (s *shard) find(of series) *mark {
	for n := range s.marks {
		if seriesOf(s.marks[n].Mark) == of {
			return &s.marks[n]
		}
	}
	return nil
}

// add keeps a mark, unless the shard has a later one in the same series.
func (s *shard) add(m mark) {
	if known := s.find(seriesOf(m.Mark)); known != nil {
		if m.IsAfter(known.Position) {
			*known = m
		}
		return
	}

	// The older marks stay, because they are from before whatever makes the checks fail.
	newest, count := -1, 0
	for n, other := range s.marks {
		if other.Partition == m.Partition {
			newest, count = n, count+1
		}
	}
	if count >= maxEras {
		s.marks = slices.Delete(s.marks, newest, newest+1)
	}
	s.marks = append(s.marks, m)
}
