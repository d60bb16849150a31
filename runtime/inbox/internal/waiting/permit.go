package waiting

import (
	"context"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox/internal/schedule"
)

// permit is a key's claim to one of a Retrier's slots. A key needs the slot for its handlers and
// for pages of messages, but not for the joint calls of a lone message. A nil permit always has a
// slot. A permit belongs to one goroutine.
type permit struct {
	retrier   *Retrier
	lookahead *lookahead
	hasSlot   bool
	isAhead   bool
	isSlow    bool // the key counts in slowKeys.taken
}

// admit returns a permit for a key that starts with the given message. The caller must end the
// permit. It returns nil if the scheduler has no room for the message, or if ctx ends first.
func (r *Retrier) admit(ctx context.Context, first schedule.AttemptKey, ahead *lookahead) *permit {
	p := &permit{retrier: r, lookahead: ahead, isSlow: r.scheduler.FailedSlowly(first)}
	if p.isSlow {
		if !r.scheduler.MayRetrySlow(first, int(r.slow.taken.Load()), cap(r.slots)) {
			return nil
		}
		r.slow.taken.Add(1)
	}
	p.isAhead = ahead.enter()
	if !p.isAhead && !p.acquire(ctx) {
		p.end()
		return nil
	}
	return p
}

func (p *permit) end() {
	p.release()
	if p.isSlow {
		p.retrier.slow.taken.Add(-1)
	}
	if p.isAhead {
		p.lookahead.leave()
	}
}

// acquire waits for the slot, unless the key has it already. It reports false if ctx ends first.
func (p *permit) acquire(ctx context.Context) bool {
	if p != nil && !p.hasSlot {
		r := p.retrier
		p.hasSlot = r.scheduler.RetryWaits(func() bool { return take(ctx, r.slots) })
	}
	return p == nil || p.hasSlot
}

// acquireSoon is acquire for a key that has been taken already. It gives up after maxTakenWait, so
// that the caller can leave the key to other replicas before they assume that it has crashed.
func (p *permit) acquireSoon(ctx context.Context) bool {
	if p == nil || p.hasSlot {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, maxTakenWait)
	defer cancel()
	return p.acquire(ctx)
}

func (p *permit) release() {
	if p != nil && p.hasSlot {
		p.hasSlot = false
		<-p.retrier.slots
	}
}

// releaseAfterSuccess frees the slot of a key whose only known message has succeeded.
func (p *permit) releaseAfterSuccess() {
	if p != nil {
		p.release()
		p.lookahead.noteSuccess()
	}
}

const (
	maxLookahead    = 128
	lookaheadMemory = 250 * time.Millisecond
	maxTakenWait    = 2 * time.Second
)

// lookahead admits keys before they have a slot, so that joint calls have more keys to share. It
// admits only as many as have succeeded just now, because other replicas cannot try an admitted
// key. Keys whose handlers fail or are slow are therefore not taken in advance.
type lookahead struct {
	mu        sync.Mutex
	admitted  int
	successes []time.Time // oldest first
}

func (a *lookahead) enter() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	for len(a.successes) > 0 && time.Since(a.successes[0]) > lookaheadMemory {
		a.successes = a.successes[1:]
	}
	if a.admitted >= len(a.successes) {
		return false
	}
	a.admitted++
	return true
}

func (a *lookahead) leave() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.admitted--
}

func (a *lookahead) noteSuccess() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.successes = append(a.successes[max(0, len(a.successes)+1-maxLookahead):], time.Now())
}
