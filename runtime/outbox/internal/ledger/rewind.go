package ledger

import (
	"slices"
	"time"
)

const (
	// sweepPeriod is how often the ledger looks for changes by operators or other processes.
	sweepPeriod = time.Minute
	// earlySweepPeriod replaces it once after SweepSoon.
	earlySweepPeriod = 5 * time.Second
	// rewindPause is the least time between two rewinds.
	rewindPause = 250 * time.Millisecond
	// rereadCost estimates the cost of an event that is read and skipped.
	rereadCost = 10 * time.Microsecond
)

// maybeRewind rewinds the shards if events were skipped that may be published now, because their
// topic answers again or many keys are no longer held. It also rewinds at intervals, to find
// changes by operators or other processes. The more events a rewind reads only to skip them, the
// longer the intervals become.
func (l *Ledger) maybeRewind(now time.Time) {
	l.lookForProbes(now)
	if l.tooManyByKey() {
		l.want(now)
	}
	cost := min(time.Duration(l.skippedReads)*rereadCost, time.Hour)
	pause := max(sweepPeriod, 100*cost)
	if l.sweepSoon {
		pause = max(earlySweepPeriod, 100*cost)
	}
	if l.rewindWanted {
		pause = rewindPause + cost
	}
	if now.Sub(l.rewound) >= pause {
		l.rewind(now)
	}
	l.report()
}

// SweepSoon brings the next sweep forward. A broken connection may mean that the database crashed
// and lost settles, which leaves no other sign on servers that preserve unlogged tables.
func (l *Ledger) SweepSoon() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sweepSoon = true
}

// want asks for a rewind soon.
func (l *Ledger) want(now time.Time) {
	if !l.rewindWanted {
		l.rewindWanted = true
		l.wakeLater(max(0, l.rewound.Add(rewindPause).Sub(now)))
	}
	l.signal()
}

// rewind has the shards read again from their start. Keys that wait to be resumed no longer have
// to, since their skipped events are read in order with all others.
func (l *Ledger) rewind(now time.Time) {
	isSweep := !l.rewindWanted
	l.rewindWanted, l.acked, l.rewound, l.skippedReads, l.byKey = false, false, now, 0, 0
	l.resume, l.rechecks, l.sweepSoon = nil, nil, false
	for name, t := range l.topics {
		t.left = false
		if t.idle() {
			delete(l.topics, name)
		}
	}
	for _, s := range l.shards {
		s.readFrom, s.covered, s.sweepTo = 0, 0, 0
		clear(s.skipped)
		for _, lanes := range s.lanes {
			// A sweep will most likely skip the events of such a lane again.
			if isSweep && slices.ContainsFunc(lanes, (*lane).skips) {
				s.sweepTo = s.top
			}
			l.rewindKey(slices.Clone(lanes))
		}
	}
}

// rewindKey rewinds the lanes of one key together, so that none is read ahead of another.
func (l *Ledger) rewindKey(lanes []*lane) {
	isStaying := slices.ContainsFunc(lanes, func(m *lane) bool { return m.staying > 0 })
	for _, lane := range lanes {
		lane.topicIsDown, lane.resuming, lane.recheck = false, false, false
		// the head is about to be tried again
		if len(lane.queue) > 0 && lane.queue[0].Seq == lane.head {
			lane.head = 0
		}
		switch {
		case !isStaying:
			lane.next = 0
			l.dispose(lane)
		case lane.mayResume():
			// Events that go back to the outbox must be read before their successors.
			l.resumeLater(lane)
		}
	}
}
