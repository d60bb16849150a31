package schedule

import (
	"cmp"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
)

const (
	// defaultSlowAfter replaces cancel_slow_after in rule 3.
	defaultSlowAfter = 5 * time.Second
	// successMemory is how long a success counts as recent, as a multiple of its duration.
	successMemory = 10
	// maxSlowMessages limits the memory for messages that failed slowly.
	maxSlowMessages = 10_000
	// offerInterval covers the time until a retrier or relay offers a refused message again.
	offerInterval = 10 * time.Second
)

// slowHistory is what the scheduler remembers of slow calls.
type slowHistory struct {
	longest   time.Duration // of the recent calls that succeeded
	longestAt time.Time

	failedAt map[AttemptKey]time.Time // the messages whose last call failed slowly
	// next is the refused message that has waited longest. The last free place is kept for it, so
	// that messages which still hang cannot keep out one that has been repaired.
	next          AttemptKey
	nextOfferedAt time.Time
}

// FailedSlowly reports whether the last call for a message failed slowly.
func (s *Scheduler) FailedSlowly(key AttemptKey) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.classOf(Request{Key: key}) == classSlow
}

// MayRetrySlow reports whether a retrier should take a message that failed slowly. The retrier has
// taken so many such messages already, and can work on limit keys at a time. A message that may not
// be taken counts as waiting.
func (s *Scheduler) MayRetrySlow(key AttemptKey, taken, limit int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	unusable := max(0, s.slowPlaces()-limit)
	return s.acceptsSlow(key, max(s.count(s.usesSlowPlace), taken+unusable))
}

// The methods below require mu.

// slowAfter applies rule 3.
func (s *Scheduler) slowAfter() time.Duration {
	if h := &s.slow; h.longest > 0 && time.Since(h.longestAt) > successMemory*h.longest {
		h.longest = 0
	}
	return max(cmp.Or(s.CancelAfter, defaultSlowAfter), 2*s.slow.longest)
}

func (s *Scheduler) isSlow(c *Call) bool {
	return c.isRunning() && time.Since(c.began) >= s.slowAfter()
}

// slowPlaces returns the part of the capacity for messages that failed slowly.
func (s *Scheduler) slowPlaces() int {
	capacity := s.capacity()
	return max(1, min(capacity/2+1, capacity-1))
}

// usesSlowPlace reports whether c counts towards slowPlaces. A call that has turned out to be slow
// does, unless it overtook the waiting messages. A stream of such calls would otherwise keep those
// messages out for ever.
func (s *Scheduler) usesSlowPlace(c *Call) bool {
	wait := s.waits[classSlow]
	overtook := time.Since(wait.to) < offerInterval && c.began.After(wait.from)
	return c.class == classSlow || s.isSlow(c) && !overtook
}

// keepsSlowPlace reports whether c uses one of slowPlaces, and is unlikely to free it soon.
func (s *Scheduler) keepsSlowPlace(c *Call) bool {
	return s.usesSlowPlace(c) && c.isRunning() && time.Since(c.began) >= reviewInterval
}

// acceptsSlow reports whether a message that failed slowly may run while so many of slowPlaces are
// in use. Otherwise it records that the message is waiting.
func (s *Scheduler) acceptsSlow(key AttemptKey, used int) bool {
	h := &s.slow
	isNext := time.Since(h.nextOfferedAt) > offerInterval ||
		!h.failedAt[key].After(h.failedAt[h.next])
	if !isNext {
		used++
	}
	// Without a broker, one overdue message at a time may join the untried ones.
	isRetry := func(turn *Call) bool { return turn.class == classSlow }
	untriedGoFirst := len(s.turns.waiting) > 0 &&
		(!s.isOverdue(classSlow) || slices.ContainsFunc(s.turns.waiting, isRetry))
	if used < s.slowPlaces() && !untriedGoFirst {
		if key == h.next {
			h.nextOfferedAt = time.Time{}
		}
		return true
	}
	if isNext {
		h.next, h.nextOfferedAt = key, time.Now()
	}
	s.noteWaiting(classSlow)
	return false
}

// hasTimedOut reports whether c ran until its deadline. It reports false if the message had used
// nine tenths of its time before c began, as in a batch, because even a quick handler fails then.
// It goes by the clock, because a handler can see its deadline before c.ctx has ended.
func (c *Call) hasTimedOut() bool {
	deadline, ok := c.ctx.Deadline()
	arrived := cmp.Or(delivery.From(c.ctx).Arrived, c.began)
	return ok && !time.Now().Before(deadline) && deadline.Sub(c.began) > deadline.Sub(arrived)/10
}

// recordResult updates the history with a call that had a connection.
func (s *Scheduler) recordResult(c *Call, succeeded bool) {
	h := &s.slow
	if !succeeded && c.Key != (AttemptKey{}) && (s.isSlow(c) || c.hasTimedOut()) {
		if h.failedAt == nil || len(h.failedAt) >= maxSlowMessages {
			h.failedAt = map[AttemptKey]time.Time{}
		}
		h.failedAt[c.Key] = time.Now()
		return
	}
	delete(h.failedAt, c.Key)
	// A much quicker success does not show that the longest one is still typical.
	if took := time.Since(c.began); succeeded && 4*took >= s.slowAfter() {
		h.longest, h.longestAt = max(h.longest, took), time.Now()
	}
}
