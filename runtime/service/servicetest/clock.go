package servicetest

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// clock tracks the skipped time. Handlers and the database still see the real time, so a stored
// due time can mean two things. A point in time, such as the end of a billing period, is due when
// the skipped time reaches it. A delay counts from the skipped time at which it was first seen.
type clock struct {
	start time.Time // the real time at which the run began
	end   time.Duration

	mu        sync.Mutex
	skipped   time.Duration
	skippedAt time.Time   // the real time of the last skip
	points    []time.Time // the due times that are no delays, sorted
	dueAt     map[delayID]time.Duration
}

func newClock(skip time.Duration) *clock {
	now := time.Now()
	return &clock{start: now, end: skip, skippedAt: now, dueAt: map[delayID]time.Duration{}}
}

// delayID changes when a job is retried, snoozed or rescheduled.
type delayID struct {
	id       outbox.ID
	seq, due int64
}

// delay is an event, a job, a snoozed message or a schedule's tick that has not run yet.
type delay struct {
	id      outbox.ID
	seq     int64
	due     time.Time
	isRetry bool
	end     func() error

	isPlaced bool          // at is known already, because no database holds the delay
	at       time.Duration // the skipped time at which it is due
}

// now returns the skipped time as a time of day.
func (c *clock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.start.Add(c.skipped)
}

// noteDueTime is called with the argument of each At in a handler. That is a point in time, unless
// the handler has computed it from the real clock, as in At(time.Now().Add(d)).
func (c *clock) noteDueTime(due time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isFromRealClock(due) {
		i, _ := slices.BinarySearchFunc(c.points, due, time.Time.Compare)
		c.points = slices.Insert(c.points, i, due)
	}
}

// isFromRealClock reports whether a due time seems to be the real time plus a delay. That is so if
// the skipped time has reached it already, or if it is a whole number of minutes after a moment
// since the last skip. A time in whole seconds could be the latter by chance, so it does not count.
func (c *clock) isFromRealClock(due time.Time) bool {
	if time.Until(due) <= c.skipped+time.Second {
		return true
	}
	const precision = time.Millisecond // to which a handler may have rounded the time
	since := c.skippedAt.Add(-precision)
	return due.Nanosecond() != 0 && due.Sub(since)%time.Minute <= time.Since(since)+precision
}

// isPoint reports whether a stored due time is one of the points, which a database may round.
func (c *clock) isPoint(due time.Time) bool {
	i, _ := slices.BinarySearchFunc(c.points, due.Add(-time.Millisecond), time.Time.Compare)
	return i < len(c.points) && c.points[i].Sub(due) <= time.Millisecond
}

// settled marks work that was due in an earlier round. If it is still there, it waits for its key.
const settled = math.MinInt64

// next returns the delay to end, if any, and advances the clock to it. It returns no delay if some
// work has become due by itself, which it reports. Now is the database's time.
func (c *clock) next(now time.Time, all []delay) (first *delay, isDue bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range all {
		id, left := delayID{d.id, d.seq, d.due.UnixMicro()}, d.due.Sub(now)
		switch {
		case d.isPlaced:
		case left <= 0:
			isDue = isDue || c.dueAt[id] != settled
			c.dueAt[id] = settled
			continue
		case d.isRetry && left <= time.Second: // the runner waits that long after a failed commit
			d.at = 0
		default:
			d.at = c.place(id, d.due, left)
		}
		if d.at <= c.end && (first == nil || d.at < first.at) {
			first = &d
		}
	}

	if isDue || first == nil {
		return nil, isDue
	}
	c.skipped, c.skippedAt = max(c.skipped, first.at), time.Now()
	return first, false
}

// place returns the skipped time at which some stored work is due, given the real time that is
// left. The first answer stands, so that the order of the work does not depend on the test's speed.
func (c *clock) place(id delayID, due time.Time, left time.Duration) time.Duration {
	at, isKnown := c.dueAt[id]
	switch {
	case isKnown:
	case c.isPoint(due):
		at = due.Sub(c.start)
	default:
		at = c.skipped + min(left, math.MaxInt64/2)
	}
	c.dueAt[id] = at
	return at
}
