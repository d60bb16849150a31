package outboxnats

import (
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/consumed"
)

// mark records that no message up to a sequence was stored after a time. A message that contradicts
// it has taken the place of one that the server has lost.
type mark struct {
	sequence uint64
	stored   int64 // in Unix nanoseconds, by the server's clock
}

func markAt(sequence uint64, stored time.Time) mark {
	if stored.IsZero() { // as in an empty stream
		return mark{sequence: sequence}
	}
	return mark{sequence, stored.UnixNano()}
}

func markOf(p consumed.Position) mark {
	stored, _ := strconv.ParseInt(p.LastIdentity, 10, 64)
	return mark{uint64(p.LastRead), stored}
}

func (m mark) precedes(stored time.Time) bool { return stored.After(time.Unix(0, m.stored)) }

// positionSource names a durable among its consumer's positions. A stream that is created again has
// other sequences, and so another name.
func positionSource(stream string, created time.Time, durable string) string {
	return fmt.Sprint("nats/", stream, "/", created.UnixMilli(), "/", durable)
}

// position is how far a reader has read. The durable cannot say that: it does not report the
// sequences that its filter has skipped, and counts an expired message as acknowledged.
type position struct {
	mu             sync.Mutex
	isKnown        bool
	passed         uint64          // the consumer's messages up to this one have all been received
	unacknowledged map[uint64]bool // those that this reader has received
	newest         mark            // of the stream
	// replaced is saved instead of newest until the messages up to its sequence have been read
	// again and handled, so that the next reader continues that work.
	replaced mark
}

func (p *position) begin(passed uint64, newest, replaced mark) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isKnown, p.passed, p.newest, p.replaced = true, passed, newest, replaced
}

func (p *position) receive(sequence uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unacknowledged[sequence] = true
}

func (p *position) acknowledge(sequence uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.unacknowledged, sequence)
}

// pass notes that the consumer has no further messages up to a sequence. It returns the highest
// such sequence that was known before.
func (p *position) pass(sequence uint64) (before uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before, p.passed = p.passed, max(p.passed, sequence)
	return before
}

// see notes a message of the stream.
func (p *position) see(m mark) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.newest = mark{max(p.newest.sequence, m.sequence), max(p.newest.stored, m.stored)}
}

func (p *position) newestMark() mark {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.newest
}

// noteReread spares the next reader the messages up to m, if they have been handled.
func (p *position) noteReread(m mark) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.unacknowledged) == 0 {
		p.replaced.stored = max(p.replaced.stored, m.stored)
	}
}

// current returns the position as the store keeps it.
func (p *position) current() (_ consumed.Position, isKnown bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	unhandled := p.passed + 1
	for sequence := range p.unacknowledged {
		unhandled = min(unhandled, sequence)
	}
	last := p.newest
	if unhandled <= p.replaced.sequence {
		last = p.replaced
	}
	return consumed.Position{
		Unhandled: int64(unhandled), LastRead: int64(last.sequence),
		LastIdentity: strconv.FormatInt(last.stored, 10),
	}, p.isKnown
}
