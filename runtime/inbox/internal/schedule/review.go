package schedule

import (
	"cmp"
	"log/slog"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
)

const (
	// reviewInterval is how often the scheduler looks for waiting messages while it has calls.
	reviewInterval = 500 * time.Millisecond
	// slowWaitFactor is how much longer a message waits under rule 5 if it failed slowly.
	slowWaitFactor = 10
	// warnAfter replaces cancel_slow_after in rule 5, which then only logs a warning.
	warnAfter    = 30 * time.Second
	warnInterval = 10 * time.Minute
)

// period is a time in which messages of one class have waited while none of them started.
type period struct{ from, to time.Time }

// RetryWaits calls wait, which gets something that a retry needs before Enter, and returns its
// result. The retry counts as waiting meanwhile, because slow handlers may be in its way.
func (s *Scheduler) RetryWaits(wait func() (succeeded bool)) bool {
	s.mu.Lock()
	s.blockedRetries++
	s.mu.Unlock()
	succeeded := wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.blockedRetries--
	awaitsPool := func(c *Call) bool { return c.class == classRetry && c.isWaiting() }
	if succeeded && !slices.ContainsFunc(s.active, awaitsPool) {
		s.waits[classRetry] = period{}
	}
	return succeeded
}

// review applies rule 5, and follows changes in the consumer's part of the pool.
func (s *Scheduler) review() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.blockedRetries > 0 {
		s.noteWaiting(classRetry)
	}
	all := slices.Concat(s.active, s.queued, s.turns.waiting)
	for _, c := range all {
		if c.isWaiting() {
			s.noteWaiting(c.class)
			s.refuseIfLate(c)
		}
		if c.Others != nil && c.Others.AreWaiting() {
			s.noteWaiting(classNew)
		}
	}
	s.turns.charge(s.active)
	s.admit()
	for _, c := range s.queued {
		if c.class == classSlow { // its place in the subscriber is of more use to other keys
			c.cancel(delivery.ErrCrowded)
		}
	}
	if len(all) > 0 {
		s.timer.Reset(reviewInterval)
	} else {
		s.timer = nil
	}
}

// The methods below require mu.

func (s *Scheduler) waitLimit(of class) time.Duration {
	limit := cmp.Or(s.CancelAfter, warnAfter)
	if of == classSlow {
		return slowWaitFactor * limit
	}
	return limit
}

func (s *Scheduler) isOverdue(of class) bool {
	return s.waits[of].to.Sub(s.waits[of].from) >= s.waitLimit(of)
}

// noteWaiting extends a class's wait, and makes room if the wait has become too long. Short gaps
// do not end a wait, because a refused message is absent until its next offer.
func (s *Scheduler) noteWaiting(of class) {
	w, now := &s.waits[of], time.Now()
	if now.Sub(w.to) > max(s.waitLimit(of), 2*reviewInterval) {
		w.from = now
	}
	w.to = now
	if s.isOverdue(of) {
		s.makeRoom()
	}
}

// makeRoom cancels the newer half of the slow handlers, apart from those that will soon time out.
// Without cancel_slow_after it only warns, because programs rely on getting their whole timeout.
func (s *Scheduler) makeRoom() {
	var slow []*Call
	for _, c := range s.active {
		if !s.isSlow(c) || c.ctx.Err() != nil {
			continue
		}
		if deadline, ok := c.ctx.Deadline(); !ok || time.Until(deadline) >= s.CancelAfter {
			slow = append(slow, c)
		}
	}
	switch {
	case len(slow) < 2:
	case s.CancelAfter > 0:
		slices.SortStableFunc(slow, func(a, b *Call) int { return a.began.Compare(b.began) })
		for _, c := range slow[len(slow)-len(slow)/2:] {
			c.cancel(delivery.ErrCrowded)
		}
		s.waits = [classes]period{}
	case time.Since(s.warnedAt) >= warnInterval:
		s.warnedAt = time.Now()
		slog.Warn("inbox: slow handlers keep other keys waiting until their timeout; "+
			"to cancel some of them sooner, set cancel_slow_after for the consumer",
			"consumer", s.Consumer, "handlers", len(slow))
	}
}
