package ledger

import (
	"cmp"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// topic is what a relay knows of one topic: what of it is ready, whether it answers, and so how
// much of the relay it may use. The trouble of one topic is no other's: each has a circuit breaker
// of its own, each attempt is judged by what the same topic answered meanwhile, and one that does
// not answer is given a share of the workers, while those it keeps waiting are replaced.
//
// Its breaker opens after a few attempts in a row that could not reach it. From then on one event
// at a time is tried, another one each time and ever more rarely, until there is an answer.
// Trials run beside those probes.
type topic struct {
	name      string
	history   *history
	ready     fifo // lanes whose head may be published
	isolated  fifo // the same, if the event may end the process
	inTurn    bool // it is in Ledger.turns or Ledger.stalled
	out       int  // attempts under way
	most      int  // of those, up to which a silent topic gets trials
	suspended int  // attempts under way that wait for a consumer; see Ledger.Suspend
	proven    bool // it has answered, and its breaker has not opened since
	left      bool // events of it were left alone, and are to be read again once it answers

	sending int // bytes of the payloads of the attempts under way

	lastStart  time.Time
	lastAnswer time.Time     // or if that was earlier, when it came to owe one
	latency    time.Duration // of its slowest recent answers
	answers    uint64        // any, refusals too
	unanswered uint64        // events without an answer

	failures int // attempts in a row
	opened   time.Time
	err      error     // of the last attempt that could not reach it
	until    time.Time // no attempt begins before
	probing  bool
	hangs    bool      // the last failure was slow, so untried events still get trials
	asked    time.Time // when an event was looked for to try it with

	nextExtra   time.Time // no extra probe begins before; see chooseProbe
	extra       bool      // the attempt that is about to start is one
	extraFailed bool      // the last one was for an event that had failed
}

const (
	breakerThreshold = 3
	breakerMin       = 100 * time.Millisecond
	breakerMax       = 15 * time.Second
	breakerWaiting   = 4 // few, since they are in flight

	silence  = 500 * time.Millisecond // without an answer, and a topic counts as silent
	askAfter = time.Second            // an open breaker without an event to try looks for one
	// A silent topic gets a further attempt at this interval, since only some of its keys may hang.
	trialInterval = 2 * time.Second
)

func (t *topic) isOpen() bool { return t.failures >= breakerThreshold }

// closed reports whether the breaker lets an attempt begin.
func (t *topic) closed(now time.Time) bool {
	return !t.isOpen() || !t.probing && !now.Before(t.until)
}

// silent reports whether the topic owes answers for much longer than it usually takes.
func (t *topic) silent(now time.Time) bool {
	return t.out > 0 && now.Sub(t.lastAnswer) >= max(silence, 2*t.latency)
}

// mayStart reports whether another attempt may begin. A topic that answers has no limit of its own,
// and one that has not been asked yet is asked with one event.
func (t *topic) mayStart(now time.Time, share int) bool {
	switch {
	case t.isOpen():
		return t.closed(now) || t.hangs && t.out < t.most &&
			now.Sub(t.lastStart) >= trialInterval && slices.ContainsFunc(t.ready, t.offersUntried)
	case t.suspended > 0: // the consumer works, and chooses among the events that wait for it
		return t.out < max(t.most, share)
	case t.silent(now):
		return t.out < share || t.out < t.most && t.untilTrial(now) <= 0
	default:
		return t.proven || t.out == 0
	}
}

// untilTrial is longer for a topic that has never answered, which is probably down.
func (t *topic) untilTrial(now time.Time) time.Duration {
	if wait := breakerMax - now.Sub(t.lastAnswer); !t.proven && wait > 0 {
		return wait
	}
	return trialInterval - now.Sub(t.lastStart)
}

// offers reports whether the lane's first event is of the topic, and waits for a worker.
func (t *topic) offers(l *lane) bool {
	return l.isOffered && l.queue[0].Topic == t.name && l.queue[0].waits()
}

// waiting returns how many lanes wait for the topic.
func (t *topic) waiting() int { return len(t.ready) + len(t.isolated) }

// full reports whether the topic does not answer, and enough is in memory to try it with.
func (t *topic) full(now time.Time) bool {
	return t != nil && t.waiting() >= breakerWaiting && (!t.closed(now) || t.silent(now))
}

// idle reports whether there is nothing to remember of the topic.
func (t *topic) idle() bool {
	return t.out == 0 && t.failures == 0 && t.waiting() == 0 && !t.left
}

// started notes that an attempt begins.
func (t *topic) started(a *Attempt, now time.Time) {
	if t.out == 0 {
		t.lastAnswer = now
	}
	t.out, t.lastStart = t.out+1, now
	t.history.started++
	a.number, a.acknowledged = t.history.started, t.history.acknowledged
	a.began, a.answers, a.unanswered = now, t.answers, t.unanswered
	if t.isOpen() {
		a.probe, a.trial = true, t.extra || !t.closed(now)
		t.probing, t.extra = t.probing || !a.trial, false
	}
}

// answered notes that the broker said something about an event of an attempt.
// A late refusal does not end a silence, or a consumer that hangs until its timeout would get every
// worker.
func (t *topic) answered(a *Attempt, r Result, now time.Time) {
	t.answers++
	t.proven, t.failures = true, 0
	if took := now.Sub(a.began); r == Acknowledged || took < max(silence, 2*t.latency) {
		t.lastAnswer, t.latency = now, max(took, t.latency-t.latency/16)
	}
}

// failed notes that the topic could not be reached, and returns when to try again. Once the breaker
// is open, only the probe counts.
func (t *topic) failed(now time.Time, probe bool) time.Duration {
	if t.isOpen() && !probe {
		return max(breakerMin, t.until.Sub(now))
	}
	t.failures++
	bound := waits.BackoffBound(t.failures-breakerThreshold+1, breakerMin, breakerMax)
	delay := max(breakerMin, bound/2+waits.Jitter(bound/2))
	t.until, t.asked = now.Add(delay), time.Time{}
	if t.failures == breakerThreshold {
		t.opened, t.proven, t.nextExtra = now, false, now.Add(extraInterval)
	}
	return delay
}

// TopicChange is what an operator is told of a topic's breaker.
type TopicChange struct {
	Topic  string
	Err    error         // why it opened; nil if it closed
	After  time.Duration // that it was open
	Gone   bool          // it closed since nothing is pending that it could be tried with
	GaveUp bool          // the publisher has given up for good, which is told once
}

// ProbeInterval is how rarely an open breaker lets an event be tried, at most.
const ProbeInterval = breakerMax

// topic returns what is known of a topic.
func (l *Ledger) topic(name string) *topic {
	t := l.topics[name]
	if t == nil {
		l.histories[name] = cmp.Or(l.histories[name], new(history))
		t = &topic{name: name, history: l.histories[name]}
		if l.BatchSize <= 1 { // brokers take batches, and answer for all keys or none
			t.most = l.Workers
		}
		l.topics[name] = t
	}
	return t
}

// push makes a lane's head available to workers, in its topic's turn.
func (l *Ledger) push(lane *lane) {
	e := lane.queue[0]
	t := l.topic(e.Topic)
	lane.isOffered = true
	if e.Interrupted {
		t.isolated.push(lane)
	} else {
		t.ready.push(lane)
	}
	if !t.inTurn {
		t.inTurn = true
		l.turns = append(l.turns, t)
	}
}

// nextTopic returns a topic that may be tried now, and the lane that is first; or nil. The topics
// that have something ready take turns.
func (l *Ledger) nextTopic(now time.Time) (*topic, *lane) {
	for len(l.turns) > 0 {
		t := l.turns[0]
		l.turns = slices.Delete(l.turns, 0, 1) // keeps its capacity, unlike l.turns[1:]
		if !t.mayStart(now, l.share) || !l.hasRoom(t) {
			l.stalled = append(l.stalled, t)
			if t.isOpen() {
				l.trim(t)
			}
			// An answer can bring the trial forward, so both times need a wake-up.
			soonest := trialInterval - now.Sub(t.lastStart)
			for _, wait := range []time.Duration{soonest, t.untilTrial(now)} {
				if wait > 0 {
					l.wakeLater(wait)
				}
			}
			continue
		}
		lane := l.popOf(t, now)
		if t.waiting() > 0 {
			if lane == nil {
				// What is left must be tried alone, and another such event is being tried.
				l.stalled = append(l.stalled, t)
				continue
			}
			l.turns = append(l.turns, t)
		} else {
			t.inTurn = false
		}
		if lane != nil {
			return t, lane
		}
	}
	return nil, nil
}

// popOf takes a lane of a topic that may be tried now: one whose head may end the process if no
// other such one is being tried, and else any other one.
func (l *Ledger) popOf(t *topic, now time.Time) *lane {
	if !l.isolatedOut {
		if lane := t.isolated.pop(t, true); lane != nil {
			return lane
		}
	}
	if t.isOpen() {
		t.chooseProbe(now)
	}
	return t.ready.pop(t, false)
}

// unstall gives those topics a turn that may be tried by now.
func (l *Ledger) unstall(now time.Time) {
	still := l.stalled[:0]
	for _, t := range l.stalled {
		switch {
		case t.waiting() == 0:
			t.inTurn = false
		case t.mayStart(now, l.share) && l.hasRoom(t) && (len(t.ready) > 0 || !l.isolatedOut):
			l.turns = append(l.turns, t)
		default:
			still = append(still, t)
		}
	}
	clear(l.stalled[len(still):])
	l.stalled = still
}

// trim drops the queued lanes of a topic that does not answer. It keeps a few lanes with which to
// probe the topic, and the lanes that have waited longest.
func (l *Ledger) trim(t *topic) {
	if t.isOpen() {
		t.sortProbes()
	}
	room, longest := breakerWaiting, []*lane{t.longestWaiting(false), t.longestWaiting(true)}
	var left []*lane
	for _, q := range []*fifo{&t.isolated, &t.ready} {
		*q = slices.DeleteFunc(*q, func(lane *lane) bool {
			room--
			drop := room < 0 && !slices.Contains(longest, lane)
			if drop && t.offers(lane) {
				l.leaveForLater(t, lane)
				left = append(left, lane)
			}
			return drop
		})
	}
	for _, lane := range left {
		l.review(lane)
	}
}

// leaveForLater drops what is queued of a lane, to be read again once its topic answers.
func (l *Ledger) leaveForLater(t *topic, lane *lane) {
	l.dropFrom(lane, 0)
	lane.topicIsDown, t.left = true, true
}

// reached records that a topic has answered, and has its waiting events published.
func (l *Ledger) reached(t *topic, a *Attempt, r Result, now time.Time) {
	if t.isOpen() {
		l.changes = append(l.changes, TopicChange{Topic: t.name, After: now.Sub(t.opened)})
	}
	t.answered(a, r, now)
	if t.left {
		t.left = false
		l.want(now)
	}
}

// lookForProbes has the shards read again if a breaker is open and nothing is in memory to try its
// topic with, and forgets the breaker if there turns out to be nothing.
func (l *Ledger) lookForProbes(now time.Time) {
	for name, t := range l.topics {
		switch {
		case !t.isOpen() || !t.closed(now) || t.out > 0 || t.waiting() > 0:
		case t.asked.IsZero():
			if now.Sub(t.until) >= askAfter { // what has failed becomes due by itself
				t.asked = now
				l.want(now)
			}
		case l.rewound.After(t.asked) && now.Sub(l.rewound) >= sweepPeriod/2 && !l.anyBusy():
			delete(l.topics, name)
			l.changes = append(l.changes,
				TopicChange{Topic: name, Gone: true, After: now.Sub(t.opened)})
		}
	}
}

// stuck returns what is in memory of topics that do not answer: it must not keep others from being
// read. What is in the way of that is dropped.
func (l *Ledger) stuck(now time.Time) (events, bytes int) {
	mute := map[string]bool{}
	for name, t := range l.topics {
		if t.isOpen() || t.silent(now) {
			mute[name] = true
			l.trim(t)
		}
	}
	if len(mute) == 0 {
		return 0, 0
	}
	for _, s := range l.shards {
		for _, e := range s.flight {
			if !mute[e.Topic] {
				continue
			}
			events++
			if !e.isLoaded {
				bytes += e.bytes
			}
		}
	}
	return events, bytes
}
