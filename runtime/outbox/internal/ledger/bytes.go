package ledger

import "context"

// Two limits apply to payloads. MaxBytes limits those in memory: the small ones that came with a
// read, and the others from the start of their attempt, for which a worker loads them. A topic's
// window limits those that the broker has yet to answer, so that they do not time out in the queue
// of a slow link, and are then sent again behind their own first copies.

const (
	// minWindow is the smallest window. It is too large to limit the attempts at small events.
	minWindow = 256 << 10
	// batchesPerWindow lets one batch be loaded or answered while others are being sent.
	batchesPerWindow = 4
	// minAttempts may run whatever the window is. A timeout is charged to an event only if the
	// topic has answered another attempt meanwhile.
	minAttempts = 2
)

// freeBytes returns how many more bytes of payloads fit into memory.
func (l *Ledger) freeBytes() int { return max(0, l.MaxBytes-l.bytes) }

// holdPayload counts the payload that came with an event's read. If attempts have taken the room
// during that read, it drops the payload, which a worker then loads again.
func (l *Ledger) holdPayload(e *Event) {
	if len(e.Payload) > l.freeBytes() {
		e.Payload, e.Omitted = nil, len(e.Payload)
	}
	e.bytes = len(e.Payload)
	l.bytes += e.bytes
}

// reservePayload counts the payload of an event whose attempt begins.
func (l *Ledger) reservePayload(a *Attempt, e *Event) {
	if e.Omitted > 0 {
		e.bytes, e.isLoaded = e.Omitted, true
		l.bytes += e.bytes
		l.loaded[e.Topic] += e.bytes
	}
	a.bytes += e.bytes
	a.topic.sending += e.bytes
}

// releasePayload stops counting the payload of an event that is no longer in flight.
func (l *Ledger) releasePayload(e *Event) {
	l.bytes -= e.bytes
	if !e.isLoaded {
		return
	}
	l.loaded[e.Topic] -= e.bytes
	if l.loaded[e.Topic] == 0 {
		delete(l.loaded, e.Topic)
	}
}

// readAhead returns the bytes of the payloads in flight that came with a read.
func (l *Ledger) readAhead() int {
	bytes := l.bytes
	for _, loaded := range l.loaded {
		bytes -= loaded
	}
	return bytes
}

// mayLoad reports whether a further event of a topic may be given to a worker, who may have to load
// its payload. Each topic may load one payload in any case, so that no topic can stop another.
func (l *Ledger) mayLoad(t *topic) bool { return l.bytes < l.MaxBytes || l.loaded[t.name] == 0 }

// window returns how many bytes of a topic may wait for an answer.
func (l *Ledger) window(t *topic) int {
	return max(minWindow, t.history.window.Share(l.MaxBytes))
}

// hasRoom reports whether both limits let another attempt of a topic begin.
func (l *Ledger) hasRoom(t *topic) bool {
	return l.mayLoad(t) && (t.out < minAttempts || t.sending < l.window(t))
}

// mayGrow reports whether both limits let a batch take another event.
func (l *Ledger) mayGrow(a *Attempt) bool {
	return l.mayLoad(a.topic) && a.bytes < l.window(a.topic)/batchesPerWindow
}

// resizeWindow halves a topic's window if an attempt has timed out, and lets it grow otherwise.
func (l *Ledger) resizeWindow(t *topic, timedOut bool) {
	switch {
	case !timedOut:
		t.history.window.Ended(nil)
	case l.window(t) > minWindow:
		t.history.window.Ended(context.DeadlineExceeded)
	}
}
