package ledger

import (
	"slices"
	"sort"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

const (
	// idleLimit is the limit of a read of a shard whose last read was not cut off.
	idleLimit = 16
	// candidateLimit is the limit if each event is charged before it is published.
	candidateLimit = 16
	// maxReadLimit is the highest limit, for every configuration.
	maxReadLimit = 1 << 16
)

// Plan has the parameters of one cycle of reads.
type Plan struct {
	Reads []eventstore.ShardRead
	Due   []eventstore.ShardRead // up to the highest seq seen
	Known []int64
	Bytes int // limit of the payloads that come with the read of each shard
	At    time.Time

	shards    []*shard
	watermark int64 // before the read
	issued    int64 // before the read
}

// Plan returns what to read next; ok is false if there is no shard to read, or no room.
func (l *Ledger) Plan(now time.Time) (p Plan, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.maybeRewind(now)
	p = Plan{shards: l.readable(), watermark: l.watermark, issued: l.issued, At: now}
	half := l.MaxEvents / 2 // one half is read while the other is published and settled
	if len(p.shards) == 0 {
		return Plan{}, false
	}
	if l.inFlight > half || l.readAhead() > l.MaxBytes/2 {
		events, bytes := l.stuck(now)
		if l.inFlight-events > half || l.readAhead()-bytes > l.MaxBytes/2 {
			return Plan{}, false
		}
	}
	busy := 0
	for _, s := range p.shards {
		if s.busy && s.candidates == 0 {
			busy++
		}
	}
	p.Bytes = l.freeBytes() / len(p.shards)
	for _, s := range p.shards {
		limit := idleLimit
		switch {
		case s.candidates > 0:
			limit = candidateLimit
		case s.busy:
			limit = max(idleLimit, min(half/busy, p.Bytes/max(1, s.recent), maxReadLimit))
		}
		p.Reads = append(p.Reads,
			eventstore.ShardRead{Shard: s.Shard, After: s.readFrom, Limit: limit})
		p.Due = append(p.Due, eventstore.ShardRead{
			Shard: s.Shard, After: s.top, Limit: l.room(len(p.shards), idleLimit),
		})
		p.Known = s.known(p.Known)
	}
	if slices.ContainsFunc(p.shards, func(s *shard) bool { return s.sweepTo > 0 }) {
		p.Bytes = 0
	}
	return p, true
}

// room returns how many events may be read again of each of n shards or keys, so that the limit of
// events in flight is not exceeded by much.
func (l *Ledger) room(n, limit int) int {
	return max(1, min(limit, (l.MaxEvents-l.inFlight)/n))
}

// Busy reports whether the last read of a shard was cut off, so that there is more to read.
func (l *Ledger) Busy() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.anyBusy()
}

func (l *Ledger) anyBusy() bool {
	for _, s := range l.shards {
		if s.busy && !s.leaving {
			return true
		}
	}
	return false
}

// readable returns the shards that are not leaving, by number.
func (l *Ledger) readable() []*shard {
	shards := make([]*shard, 0, len(l.shards))
	for _, s := range l.shards {
		if !s.leaving {
			shards = append(shards, s)
		}
	}
	sort.Slice(shards, func(i, j int) bool { return shards[i].Shard < shards[j].Shard })
	return shards
}

// KnownDue returns the seqs that a read of due events must leave out: those in flight, since they
// may be settled before the read returns; and those that are due but wait for their key's head or
// for their topic, since they would use up the limit of the read.
func (l *Ledger) KnownDue(now time.Time) []int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	seqs := make([]int64, 0, l.inFlight)
	for _, s := range l.shards {
		for seq := range s.flight {
			seqs = append(seqs, seq)
		}
		for seq, key := range s.blockedRetries {
			switch lane := s.find(key); {
			case !lane.skips():
				delete(s.blockedRetries, seq)
			case lane.head != seq:
				seqs = append(seqs, seq)
			}
		}
		for seq, topic := range s.blockedTopics {
			if l.topics[topic].full(now) {
				seqs = append(seqs, seq)
			} else {
				delete(s.blockedTopics, seq)
			}
		}
	}
	return seqs
}

// NoteIssued records the last seq that the database has issued in any shard. A shard without events
// is then read from the watermark, instead of passing over its deleted rows in every read. The
// store's watermark must allow for seqs whose transactions are still open.
func (l *Ledger) NoteIssued(seq int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.issued = max(l.issued, seq)
}

// WatermarkWanted returns the highest seq that was issued or seen, in read or before, and whether
// the store must be asked for the watermark after this read.
func (l *Ledger) WatermarkWanted(read []eventstore.Item) (seen int64, wanted bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	seen = l.issued
	for _, s := range l.shards {
		seen = max(seen, s.top)
	}
	for i := range read {
		seen = max(seen, read[i].Seq)
	}
	return seen, l.watching || seen > l.watermark
}

// WatermarkMoving reports whether the store is watching transactions, or the watermark is below
// target.
func (l *Ledger) WatermarkMoving(target int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.watching || target > l.watermark
}

// SetWatermark sets the watermark. It is called after the read of p, and before its items are
// accepted. If events below the watermark became visible late, the shards are read again from
// before these. It then returns false if the read began behind them: its items may include their
// successors. If many transactions end late, one after the other, the reads soon begin early
// enough, so that they do not delay the events of others.
func (l *Ledger) SetWatermark(p *Plan, r eventstore.WatermarkResult) (usable bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.watermark, l.watching = max(l.watermark, r.Seq), r.Watching
	if !r.Late {
		return true
	}
	for _, s := range l.shards {
		s.readFrom = min(s.readFrom, r.LateAfter)
	}
	p.watermark = min(p.watermark, r.LateAfter)
	return !slices.ContainsFunc(p.Reads, func(read eventstore.ShardRead) bool {
		return read.After > r.LateAfter
	})
}

// Accept puts the items of a read of p in flight, or skips them. Items of one shard are adjacent
// and ascending. Events in charged have had their attempt counted already.
func (l *Ledger) Accept(p Plan, read eventstore.ReadResult, charged map[int64]bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	items := read.Items
	ends := read.Ends
	if ends == nil {
		ends = make([]eventstore.ReadEnd, len(p.shards))
	}

	for i, s := range p.shards {
		n := 0
		for n < len(items) && items[n].Shard == s.Shard {
			n++
		}

		stillOwned := l.shards[s.Shard] == s && !s.leaving
		if stillOwned {
			s.cover(p, p.Reads[i], items[:n], ends[i])
			for j := range items[:n] {
				l.acceptItem(s, &items[j], charged[items[j].Seq], p.At)
			}
		}
		items = items[n:]
	}
}

// acceptItem puts an event in flight, unless it already is, or is not due, or its key is held.
func (l *Ledger) acceptItem(s *shard, i *eventstore.Item, charged bool, now time.Time) {
	if s.flight[i.Seq] != nil {
		return
	}
	full := l.full(i.Topic, now)
	if !l.admit(s, i, charged, full && (charged || !l.topics[i.Topic].prefers(s, i))) {
		s.skip(i.Seq)
		l.skippedReads++
		return
	}
	l.putInFlight(s.laneOf(i.Order()), i, charged)
	if full { // it replaces a worse probe
		l.trim(l.topics[i.Topic])
		l.skippedReads++
	}
}

// admit reports whether an event may be put in flight. If not, its lane notes that it was skipped.
func (l *Ledger) admit(s *shard, i *eventstore.Item, charged, full bool) bool {
	key := i.Order()
	if key.Text == "" {
		return !i.NotDue && !full
	}
	lane, followsAbsent := s.find(key), l.followsAbsent(s, key, i.Seq)
	if s.candidates == 0 && lane.heads(i) && !followsAbsent {
		lane.head = 0 // its successors follow it in this read
	}

	switch {
	case lane.skips():
		if i.Seq != lane.head {
			lane.skip(i.Seq)
		}
		return false
	case l.isFilled(lane) && !charged:
		lane.skip(i.Seq)
		l.review(lane)
		return false
	case !followsAbsent && !i.NotDue && !full:
		return true
	}

	switch lane = s.laneOf(key); {
	case followsAbsent:
		lane.skip(i.Seq)
	case i.NotDue:
		lane.head, lane.hasFailedHead = i.Seq, i.HasFailed && lane.excused != i.Seq
	default:
		lane.skipUntilRewind(i.Seq)
	}
	l.review(lane)
	return false
}

// full reports whether events of a topic must be skipped. They are read again later.
func (l *Ledger) full(topic string, now time.Time) bool {
	t := l.topics[topic]
	if !t.full(now) {
		return false
	}
	t.left = true
	return true
}

// putInFlight adds an event to the end of its lane. It returns false if the event has to be read
// again, once the events before it are settled.
func (l *Ledger) putInFlight(lane *lane, i *eventstore.Item, charged bool) bool {
	v, err, foregone := l.foregone(i, charged)
	if v == Blocking && foregone && lane.inFlight > 0 {
		lane.skip(i.Seq)
		lane.shard.skip(i.Seq)
		l.resumeLater(lane)
		l.review(lane)
		return false
	}
	e := &Event{item: *i, lane: lane, charged: charged}
	e.Item = &e.item
	lane.shard.flight[i.Seq] = e
	lane.inFlight++
	l.inFlight++
	l.holdPayload(e)
	if foregone {
		l.forgo(e, v, err)
		return true
	}
	lane.queue = append(lane.queue, e)
	if len(lane.queue) == 1 {
		l.advance(lane)
		l.call()
	}
	return true
}

// forgo settles an event that is not to be published.
func (l *Ledger) forgo(e *Event, v Verdict, err error) {
	e.taken, e.charged, e.Err, e.Verdict = true, true, err, v
	l.done = append(l.done, e)
	l.signalDone()
	if v.stays() {
		e.lane.staying++
		l.hold(e.lane, e)
		return
	}
	l.pass(e.lane, e)
}

// AcceptDue puts the items of a read of due events in flight: the heads of held lanes, and events
// without a key. It returns the number of events that can be published.
func (l *Ledger) AcceptDue(
	p Plan, items []eventstore.Item, charged map[int64]bool,
) (accepted int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	offered := map[int32]int{}
	for i := range items {
		m := &items[i]
		s := l.shards[m.Shard]
		if offered[m.Shard]++; offered[m.Shard] == idleLimit && l.acked {
			l.want(p.At) // with so many due events, a rewind finds them faster
		}
		if s == nil || s.leaving || !slices.Contains(p.shards, s) || s.flight[m.Seq] != nil {
			continue
		}
		if l.topics[m.Topic].full(p.At) {
			s.blockedTopics[m.Seq] = m.Topic
			continue
		}
		key := m.Order()
		lane := s.find(key)
		isHead := lane != nil && lane.head == m.Seq && len(lane.queue) == 0
		if isHead && l.followsAbsent(s, key, m.Seq) {
			lane.skipHead()
			isHead = false
		}
		if key.Text == "" || isHead {
			l.putInFlight(s.laneOf(key), m, charged[m.Seq])
			accepted++
		} else if lane.skips() {
			s.blockedRetries[m.Seq] = key
		}
	}
	return accepted
}
