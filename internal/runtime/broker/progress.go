package broker

import (
	"sync"
	"time"
)

// Progressing is a subscriber that can show that its consumer keeps up, although the lag of a busy
// consumer is never zero.
type Progressing interface {
	// CaughtUp returns a time before which the broker has no unacknowledged message, or zero. Calls
	// of Lag advance that time.
	CaughtUp() time.Time
}

// Progress follows one partition for a Progressing subscriber. It remembers where the partition
// ended, until the acknowledgements pass that position. It is safe for concurrent use.
type Progress struct {
	mu       sync.Mutex
	end      int64
	endedAt  time.Time // zero if no end is remembered
	caughtUp time.Time
}

// Observe takes the positions of a measurement that began at the given time. An end that is
// negative is unknown.
func (p *Progress) Observe(began time.Time, acknowledged, end int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case end >= 0 && acknowledged >= end:
		p.caughtUp, p.endedAt = began, time.Time{}
		return
	case !p.endedAt.IsZero() && acknowledged >= p.end:
		p.caughtUp, p.endedAt = p.endedAt, time.Time{}
	}
	if end >= 0 && p.endedAt.IsZero() {
		p.end, p.endedAt = end, began
	}
}

// CaughtUp implements Progressing.
func (p *Progress) CaughtUp() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.caughtUp
}
