package ledger

import "time"

// StaffWith has hire called whenever another worker is of use. A worker calls Next until that
// returns nil.
func (l *Ledger) StaffWith(hire func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hire = hire
}

// call has a worker look for something to publish: one that has nothing to do, or a new one. If all
// are with topics that do not answer, they are soon replaced.
func (l *Ledger) call() {
	switch {
	case l.closed:
	case l.idleWorkers > 0:
		l.wake.Signal()
	case l.workers < l.Workers:
		l.hireOne()
	case !l.watched:
		l.watched = true
		time.AfterFunc(silence/2, l.replaceWaiting)
	}
}

// callMore calls another worker if any topic may be tried. That includes stalled topics that
// have recovered: their events are in flight, so no read would call a worker for them.
func (l *Ledger) callMore(now time.Time) {
	l.unstall(now)
	if len(l.turns) > 0 {
		l.call()
	}
}

func (l *Ledger) hireOne() {
	l.workers++
	if l.hire != nil {
		l.hire()
	}
}

// replaceWaiting begins a worker for each one that waits for a silent topic, as far as there is
// work.
func (l *Ledger) replaceWaiting() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.watched = false
	if l.closed || l.idleWorkers > 0 {
		return
	}
	now, ready := time.Now(), 0
	for _, t := range l.turns {
		ready += t.waiting()
	}
	for range min(ready, l.staff(now)-l.workers) {
		l.hireOne()
	}
	l.callMore(now)
}

// Suspend notes that an attempt waits for a consumer's capacity until resume is called. Its worker
// can be replaced meanwhile, so that a busy consumer does not stop other topics.
func (l *Ledger) Suspend(a *Attempt) (resume func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	a.topic.suspended++
	l.callMore(time.Now())
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		a.topic.suspended--
	}
}

// replacements is how many workers may begin for each one that waits for a silent topic. With more
// than one, even a few workers soon notice that many topics have fallen silent together.
const replacements = 4

// staff returns how many workers there may be: those that wait for topics which do not answer, or
// have not answered yet, do not count. Nor do those whose attempts are suspended.
func (l *Ledger) staff(now time.Time) int {
	n := l.Workers
	for _, t := range l.topics {
		switch {
		case t.silent(now):
			n += replacements * t.out
		case !t.proven:
			n += t.out
		default:
			n += t.suspended
		}
	}
	return n
}
