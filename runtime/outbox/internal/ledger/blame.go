package ledger

import (
	"cmp"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/sizing"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// history compares the results of a topic's events, to tell an outage from a refused event. Unlike
// the topic's other state, it is kept while the topic is idle.
type history struct {
	started      uint64 // the number of attempts so far
	acknowledged uint64 // the last attempt in which an event was acknowledged
	failing      int    // events that failed for the first time since then

	window sizing.Sizing // see Ledger.window
}

// failure records the unexplained failures of one event.
type failure struct {
	count   int
	started uint64 // history.started at the last one
	// passed counts the failures that followed an acknowledgement of another event, sent since this
	// event's previous failure. Neither the start nor the end of an outage causes one.
	passed int
}

// maxPostponement limits the backoff of a failure that costs no attempt. The event then goes out
// soon after an outage, and its retries are frequent enough to keep an alert firing.
const maxPostponement = time.Minute

// judge records an outcome in the topic's history. If the event fails while others succeed, it
// changes the outcome to one that affects only the event; if all fail, to an outage.
func (l *Ledger) judge(a *Attempt, e *Event, o *Outcome) {
	h := a.topic.history
	if o.Result == Acknowledged {
		h.acknowledged, h.failing = max(h.acknowledged, a.number), 0
	}
	if o.Result != Unreachable && o.Result != Silent && !o.Doubtful {
		return
	}
	f := e.lane.shard.failures[e.Seq]
	passed := f.count > 0 && a.acknowledged > f.started
	if passed {
		f.passed++
	} else if f.count == 0 {
		h.failing++
	}
	f.count, f.started = f.count+1, h.started
	e.lane.shard.failures[e.Seq] = f

	most := min(l.MaxRetryDelay, maxPostponement)
	least := min(l.MinRetryDelay, most)
	isAlone := h.failing < breakerThreshold && !a.probe
	switch {
	case !o.Doubtful: // publishers rely on ErrUnreachable costing no attempt
		if passed && o.Result == Unreachable && !a.probe && !o.GaveUp {
			o.postpone(waits.Backoff(f.passed+1, least, most))
		}
	case passed && o.Result == Impossible: // the result stands
	case passed:
		o.Result = Refused
	case isAlone && (o.Result != Unreachable || f.passed > 0):
		o.postpone(waits.Backoff(f.count, least, most))
	default:
		o.Result = Unreachable
	}
}

// postpone has the event retried without counting against it or its topic.
func (o *Outcome) postpone(delay time.Duration) {
	o.Result, o.Held, o.RetryAfter = postponed, true, cmp.Or(o.RetryAfter, max(1, delay))
}
