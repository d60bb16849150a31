package ledger

import (
	"math"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// Event is an event in flight.
type Event struct {
	*eventstore.Item
	Verdict Verdict
	Err     error
	Delay   time.Duration // until it is tried again; 0: computed from its attempts

	// item is what Item points to. It is a copy, because a pointer into the result of a read would
	// keep all of that read's payloads in memory.
	item eventstore.Item

	lane     *lane
	bytes    int  // of its payload, as far as Ledger.bytes counts it
	isLoaded bool // its payload did not come with its read
	taken    bool // a worker has it, or had it
	isolated bool // no other poison candidate may be with a worker until it is settled
	charged  bool // Attempts already includes the coming attempt

	wasCrowded bool // see Outcome.IsCrowded
}

// Verdict says how an event is settled.
type Verdict uint8

const (
	Published Verdict = iota // the broker has acknowledged it
	Retried                  // its key is held until the next attempt
	Dead                     // a dead letter
	Blocking                 // a dead letter that stays, and holds its key
	Discarded                // an operator has discarded it
	Untried                  // there was no attempt: a charge is taken back
)

// stays reports whether the event remains in the outbox once it is settled.
func (v Verdict) stays() bool { return v == Retried || v == Blocking || v == Untried }

// Ownership returns the ownership of the event's shard when the event was read. It is the zero
// value for an event that no ledger has.
func (e *Event) Ownership() eventstore.Ownership {
	if e.lane == nil {
		return eventstore.Ownership{}
	}
	return e.lane.shard.Ownership
}

// Spent returns the number of the event's attempts, including the current one.
func (e *Event) Spent() int32 {
	if e.charged {
		return e.Attempts
	}
	return OneMore(e.Attempts)
}

// OneMore returns attempts + 1, or attempts if it is the largest int32.
func OneMore(attempts int32) int32 {
	if attempts == math.MaxInt32 {
		return attempts
	}
	return attempts + 1
}

// waits reports whether the event is in flight and no worker has taken it.
func (e *Event) waits() bool { return !e.taken && e.lane.shard.flight[e.Seq] == e }

// lane has the events of one tenant, topic and key in order, or a single event without a key.
type lane struct {
	shard       *shard
	key         ordering.Key
	queue       []*Event // the first one is next, or with a worker
	publishing  bool     // the first event of queue is with a worker
	isOffered   bool     // the first event of queue is among those that are ready in its topic
	inFlight    int      // events in flight: queued, with a worker, or not settled yet
	staying     int      // events in flight that will stay in the outbox once they are settled
	head        int64    // the event that holds back the lane; 0 if none does
	next        int64    // the first event that was skipped; 0 if none was
	recheck     bool     // only its head is to be read
	topicIsDown bool     // the lane is not resumed before the ledger rewinds
	resuming    bool     // it is in Ledger.resume or Ledger.rechecks

	// hasFailedHead is set from a failure until the lane's next success, so that other topics pass.
	hasFailedHead bool
	// excused is the last event that went back to the outbox with an error, but without a failure.
	excused int64
}

// skips reports whether events of the lane are left for later: its head waits for a retry, its
// topic cannot be reached, or its skipped events must be read first.
func (l *lane) skips() bool { return l != nil && (l.head != 0 || l.topicIsDown || l.next != 0) }

// isFilled reports whether a lane has as many queued events as it may have.
func (l *Ledger) isFilled(of *lane) bool { return of != nil && len(of.queue) >= l.laneLimit }

// heads reports whether i is the head that holds the lane, is due, and no event was skipped after
// it.
func (l *lane) heads(i *eventstore.Item) bool {
	return l != nil && l.head == i.Seq && l.next == 0 && !i.NotDue
}

// skip notes that an event of the lane was skipped, and keeps the lowest seq.
func (l *lane) skip(seq int64) {
	if l.next == 0 || seq < l.next {
		l.next = seq
	}
}

// skipHead turns the head into a skipped event, which a read of the key finds again.
func (l *lane) skipHead() {
	l.skip(l.head)
	l.head = 0
}

// mayResume reports whether the lane has skipped events that only other lanes can hold back.
func (l *lane) mayResume() bool { return l.head == 0 && l.next != 0 && !l.topicIsDown }

// skipUntilRewind skips an event whose topic is down. The next rewind reads the event again.
func (l *lane) skipUntilRewind(seq int64) {
	l.skip(seq)
	l.topicIsDown = true
}

// fifo is a queue of lanes.
type fifo []*lane

func (q *fifo) push(l *lane) { *q = append(*q, l) }

// pop removes and returns the first lane that t still offers, and whose first event has the given
// value of Interrupted. It drops the entries before that lane, which are stale: their events were
// dropped while they waited, and any later events of those lanes have entries of their own.
func (q *fifo) pop(t *topic, interrupted bool) *lane {
	for len(*q) > 0 {
		l := (*q)[0]
		(*q)[0] = nil
		*q = (*q)[1:]
		if t.offers(l) && l.queue[0].Interrupted == interrupted {
			return l
		}
	}
	return nil
}

// release ends the hold of a lane if head is the event that holds it. Events that were skipped
// meanwhile are read next.
func (l *Ledger) release(lane *lane, head int64) {
	if lane.head != head {
		return
	}
	lane.head = 0
	if lane.next != 0 {
		l.resumeLater(lane)
	}
}

// resumeLater has the skipped events of a lane read.
func (l *Ledger) resumeLater(lane *lane) {
	switch {
	case lane.resuming:
	case lane.recheck:
		l.rechecks = append(l.rechecks, lane)
	default:
		l.resume = append(l.resume, lane)
	}
	lane.resuming = true
	l.signal()
}

// hold makes an event that stays in the outbox the head of its lane, and drops the queued events.
func (l *Ledger) hold(lane *lane, e *Event) {
	if lane.head != 0 && lane.head != e.Seq {
		lane.skip(lane.head) // the previous head waits behind this one
	}
	lane.head = e.Seq
	if e.Verdict == Untried || e.wasCrowded {
		lane.excused = e.Seq
	} else {
		lane.hasFailedHead = true
	}
	l.dropFrom(lane, 0)
	l.review(lane)
}

// pass lets a lane continue after an event that leaves the outbox.
func (l *Ledger) pass(lane *lane, e *Event) {
	lane.hasFailedHead = false
	l.release(lane, e.Seq)
	l.review(lane)
	l.dispose(lane)
}

// dropFrom drops the queued events of a lane from an index on, to be read again.
func (l *Ledger) dropFrom(lane *lane, from int) {
	for _, e := range lane.queue[from:] {
		if e.Seq != lane.head {
			lane.skip(e.Seq)
		}
		lane.shard.skip(e.Seq)
		l.drop(e)
	}
	lane.keep(from)
}

// keep shortens the queue to n events.
func (l *lane) keep(n int) {
	clear(l.queue[n:])
	l.queue, l.isOffered = l.queue[:n], l.isOffered && n > 0
}

// dispose deletes a lane without any state.
func (l *Ledger) dispose(of *lane) {
	if of.key.Text == "" || of.skips() || of.publishing || len(of.queue) > 0 {
		return
	}
	byText, text := of.shard.lanes, of.key.Text
	byText[text] = slices.DeleteFunc(byText[text], func(m *lane) bool { return m == of })
	if len(byText[text]) == 0 {
		delete(byText, text)
	}
}
