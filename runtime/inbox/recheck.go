package inbox

import (
	"slices"
	"sync/atomic"
	"time"
)

const (
	minRecheckInterval = 30 * time.Second
	// recheckFactor is the interval as a multiple of Config.CancelSlowAfter, so that rechecks of
	// messages that still hang use a connection for only a small part of the time.
	recheckFactor = 10
)

// recheck lets a crowd notice that messages which were slow have been repaired. They wait behind
// the slow handlers that were kept, and those may hang until their timeout despite the repair.
// The crowd therefore gives one such message a turn in each interval, whether it waits for the
// slowLimit, the retryShare or a Retrier's slots for slow keys. The crowd's mu guards it.
type recheck struct {
	lacksSlot atomic.Bool // the Retrier has passed over a slow key since the last review
	isOverdue atomic.Bool // a slow key has had its slot for a whole interval

	chosen chance    // the event that has left the queue for the share to take its turn
	lastAt time.Time // when the current interval began
	// recoveredAt is when an event that was slow last succeeded quickly, or zero if another has
	// been slow since.
	recoveredAt time.Time

	tried map[chance]bool // the events that have had a turn in this round
}

func (c *crowd) recheckInterval() time.Duration {
	return max(minRecheckInterval, recheckFactor*c.cancelAfter)
}

// slotsForRecheck returns how many of a Retrier's slots the slow keys need, so that a recheck has
// one besides that of the oldest handler. Until a recheck is due, they leave one to healthy keys.
func (c *crowd) slotsForRecheck(slots int) int {
	switch {
	case c.cancelAfter == 0:
		return 0
	case c.recheck.isOverdue.Load():
		return min(2, slots)
	default:
		return min(2, slots-1)
	}
}

// isRecovering reports whether all events that were slow get a turn. The caller holds mu.
func (c *crowd) isRecovering() bool { return time.Since(c.recheck.recoveredAt) < patienceMemory }

// takeRecheck reports whether o's turn is due, and if so uses it up. An event that has had a turn
// waits longer, so that the others come first. The caller holds mu.
func (c *crowd) takeRecheck(o *occupant) bool {
	r, wait := &c.recheck, c.recheckInterval()
	if r.tried[o.event] {
		wait += wait / 2
	}
	if time.Since(r.lastAt) < wait {
		return false
	}
	if r.tried == nil || r.tried[o.event] || len(r.tried) >= maxRestricted {
		r.tried = map[chance]bool{}
	}
	r.tried[o.event] = true
	r.lastAt = time.Now()
	return true
}

// admitSlow reports whether o may enter, although its event was slow. The caller holds mu.
func (c *crowd) admitSlow(o *occupant) bool {
	o.isOverLimit = c.exceedsLimit(o)
	if o.event == c.recheck.chosen {
		c.recheck.chosen = chance{}
		o.isRecheck = true
	} else if c.isRecovering() {
		o.isRecheck = true
	} else if o.isOverLimit {
		o.isRecheck = c.takeRecheck(o)
	}
	return o.isRecheck || !o.isOverLimit
}

// reviewRechecks gives a turn to a message that waits for the share or a slot. The caller holds mu.
func (c *crowd) reviewRechecks() {
	var first, newest *occupant // in the queue for the share, and among the slow retries
	slowRetries, isOverdue, interval := 0, false, c.recheckInterval()
	for _, o := range c.occupants {
		switch {
		case o.wasSlow && o.awaitsShare() && !c.share.cannotLend:
			if first == nil || o.entered.Before(first.entered) {
				first = o
			}
		case !o.hasRun(c.cancelAfter) || o.ctx.Err() != nil:
		case o.isOverLimit && c.exceedsLimit(o) && slices.ContainsFunc(c.occupants, o.isNewerThan):
			o.cancel(errCrowded)
		case o.isOverLimit: // a handler that was kept has ended meanwhile
			o.isOverLimit = false
		case o.hasSlowSlot:
			slowRetries++
			isOverdue = isOverdue || o.hasRun(interval)
			if newest == nil || o.began.After(newest.began) {
				newest = o
			}
		}
	}
	c.recheck.isOverdue.Store(isOverdue)
	lacksSlot := c.recheck.lacksSlot.Swap(false)
	switch {
	case first != nil:
		if c.isRecovering() || time.Since(first.entered) >= interval && c.takeRecheck(first) {
			c.recheck.chosen = first.event
			first.cancel(errMayBorrow)
		}
	case lacksSlot && slowRetries >= 2 && newest.hasRun(interval):
		if c.takeRecheck(newest) {
			newest.cancel(errCrowded)
		}
	}
}

// noteRecovery records how a transaction ended for an event that was slow. The caller holds mu.
func (c *crowd) noteRecovery(o *occupant, succeeded bool) {
	switch {
	case o.hasRun(c.cancelAfter):
		c.endRecovery()
	case succeeded:
		c.recheck.recoveredAt = time.Now()
	case o.isRecheck: // a quick failure says nothing about the other events
		c.recheck.lastAt = time.Now().Add(-c.recheckInterval())
	}
}

// endRecovery withdraws the turns that a success has given to other events. They may hang too, and
// healthy messages would queue behind them. The caller holds mu.
func (c *crowd) endRecovery() {
	if !c.isRecovering() {
		return
	}
	c.recheck.recoveredAt = time.Time{}
	for _, o := range c.occupants {
		if o.isRecheck && o.began.IsZero() {
			o.cancel(errCrowded)
		}
	}
}
