package ledger

import (
	"slices"
	"time"
)

// Unsettled returns the events to settle, and removes them from the ledger's list.
func (l *Ledger) Unsettled() []*Event {
	l.mu.Lock()
	defer l.mu.Unlock()
	events := l.done
	l.done = nil
	return events
}

// Settled takes events out of flight once the database has their results. It signals Progress if
// wakeReader is true, or if the events held up other work.
func (l *Ledger) Settled(events []*Event, wakeReader bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if wakeReader || l.holdUp(events) {
		l.signal()
	}
	for _, e := range events {
		l.forget(e)
		if e.Verdict.stays() {
			e.lane.staying--
		}
		if e.isolated {
			l.isolatedOut = false
		}
		if e.isolated || e.isLoaded { // a topic may have been waiting for this event to end
			l.callMore(time.Now())
		}
	}
}

// IsPublishing reports whether an event of a topic is with a worker, or is published and unsettled.
func (l *Ledger) IsPublishing(topic string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.shards {
		for _, e := range s.flight {
			if e.taken && e.Verdict == Published && e.Topic == topic { // the verdict's zero value
				return true
			}
		}
	}
	return false
}

// FullSettle is the number of events beyond which a larger settle saves little.
const FullSettle = 256

// SettleNow reports whether the unsettled events should be settled without waiting for more.
func (l *Ledger) SettleNow() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.done) >= FullSettle || l.holdUp(l.done)
}

// holdUp reports whether a read, a retry or a handover may be waiting for events to be settled.
func (l *Ledger) holdUp(events []*Event) bool {
	if l.inFlight > l.MaxEvents/4 || l.bytes > l.MaxBytes/4 || len(l.resume)+len(l.rechecks) > 0 {
		return true
	}
	return slices.ContainsFunc(events, func(e *Event) bool {
		return e.Verdict != Published || e.charged || e.isolated || e.lane.shard.leaving
	})
}
