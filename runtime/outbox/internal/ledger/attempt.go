package ledger

import (
	"cmp"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// Attempt is one call of the publisher: events of one topic and of different keys.
type Attempt struct {
	Events []*Event
	// Charge means that the attempt must be counted in the database before the publish, which may
	// crash the process. Such an attempt has one event.
	Charge bool

	topic *topic
	probe bool // it tests whether a topic can be reached again
	trial bool // it is a probe of an untried or long-waiting event, beside the regular probes
	began time.Time
	bytes int // of its payloads
	// Of the topic, when the attempt began.
	answers, unanswered  uint64
	number, acknowledged uint64 // see history

	// Most attempts have one event, and need no other memory.
	event   [1]*Event
	outcome [1]Outcome
}

// Outcome is how an attempt ended for one event.
type Outcome struct {
	Result Result
	Err    error // why it was not acknowledged
	// RetryAfter is when the broker wants to be asked again; 0 if it did not say.
	RetryAfter time.Duration
	// GaveUp says that the publisher has given up for good: only a restart helps.
	GaveUp bool
	// Held says that a refused event waits for somebody to act, however long that takes.
	Held bool
	// IsCrowded says that a consumer had no capacity for the event. That is no failure, so the
	// key's events of other topics still wait.
	IsCrowded bool
	// Doubtful says that an outage may have caused the failure; see judge.
	Doubtful bool
	// Policy is that of the consumers that refused the event, if the publisher calls consumers.
	Policy relayed.Policy
}

// Result is what the broker said.
type Result uint8

const (
	Acknowledged Result = iota
	Refused             // the broker refuses this event for now, which costs an attempt
	Impossible          // the broker will never accept this event
	Unreachable         // the broker is unavailable, or accepts no event of the topic
	Silent              // nobody answered in time
	NotTried            // the attempt was not made
	postponed           // see judge
)

// answered reports whether the broker has said something about the event.
func (r Result) answered() bool { return r <= Impossible }

// NotTried returns the outcomes of an attempt in which no event has been tried yet.
func (a *Attempt) NotTried() []Outcome {
	outcomes := a.outcome[:]
	if len(a.Events) > 1 {
		outcomes = make([]Outcome, len(a.Events))
	}
	for i := range outcomes {
		outcomes[i] = Outcome{Result: NotTried}
	}
	return outcomes
}

// Charged notes that the attempt has been charged.
func (a *Attempt) Charged() {
	a.Events[0].charged, a.Charge = true, false
}

// Next records the result of an attempt, if there was one, and blocks until events are ready to be
// published. It returns nil once the worker is to end. Outcomes are those of the attempt's events.
func (l *Ledger) Next(ended *Attempt, outcomes []Outcome) *Attempt {
	l.mu.Lock()
	defer l.mu.Unlock()

	now := time.Now()
	if ended != nil {
		l.endAttempt(ended, outcomes, now)
	}
	if len(l.changes) > 0 {
		l.report()
		now = time.Now() // a breaker's timer may have fired while the lock was released
	}

	for ; !l.closed; now = time.Now() {
		isSurplus := l.workers > l.Workers && l.workers > l.staff(now)
		if isSurplus {
			break
		}
		if a := l.beginAttempt(now); a != nil {
			l.callMore(now)
			return a
		}
		l.idleWorkers++
		l.wake.Wait()
		l.idleWorkers--
	}

	l.workers--
	l.callMore(now)
	return nil
}

// beginAttempt returns the events that may be published now, or nil. A topic that is answering gets
// a batch, and any other topic gets one event.
func (l *Ledger) beginAttempt(now time.Time) *Attempt {
	l.unstall(now)
	t, lane := l.nextTopic(now)
	if t == nil {
		return nil
	}
	a := &Attempt{topic: t}
	a.Events = a.event[:0]
	e := lane.queue[0]
	batch := t.proven && !t.isOpen() && !t.silent(now) && !e.Interrupted
	if !t.proven && t.out == 0 {
		l.wakeLater(silence) // others of it are tried then
	}
	t.started(a, now)
	l.take(a, lane)
	if t.left && t.most > 0 && (a.probe && t.hangs || t.silent(now)) {
		l.sweepSoon = true // the next trials need the events that were dropped from memory
	}
	if e.Interrupted {
		e.isolated, l.isolatedOut = true, true
		a.Charge = !e.charged
	}
	for batch && len(a.Events) < l.BatchSize && l.mayGrow(a) {
		lane := t.ready.pop(t, false)
		if lane == nil {
			break
		}
		l.take(a, lane)
	}
	return a
}

// take makes the head of a lane part of the attempt.
func (l *Ledger) take(a *Attempt, lane *lane) {
	e := lane.queue[0]
	lane.publishing, lane.isOffered, e.taken = true, false, true
	a.Events = append(a.Events, e)
	l.reservePayload(a, e)
}

// endAttempt gives each event a verdict. It applies the broker's answers first, because they show
// whether the topic works. An unanswered event is charged an attempt only if the topic answered
// other events meanwhile, and left no other event unanswered.
func (l *Ledger) endAttempt(a *Attempt, outcomes []Outcome, now time.Time) {
	t := a.topic
	t.out--
	t.sending -= a.bytes
	if a.probe && !a.trial {
		t.probing = false
	}

	var mute, silent int
	for i, e := range a.Events {
		e.wasCrowded = outcomes[i].IsCrowded
		l.judge(a, e, &outcomes[i])
		switch o := outcomes[i]; {
		case o.Result == postponed:
			t.unanswered++
			l.applyAnswer(e, o)
			e.Delay = o.RetryAfter
			l.wakeLater(e.Delay)
		case o.Result.answered():
			l.reached(t, a, o.Result, now)
			l.applyAnswer(e, o)
		case o.Result == NotTried:
			l.setVerdict(e, Untried, errNotTried)
		default:
			mute++
			if o.Result == Silent {
				silent++
			}
		}
	}
	l.resizeWindow(t, silent > 0)
	if mute == 0 {
		return
	}

	onlyOneTimedOut := mute == 1 && silent == 1
	othersWereAnswered := t.answers != a.answers && t.unanswered == a.unanswered
	// A probe may have been sent just before an outage ended.
	blame := onlyOneTimedOut && othersWereAnswered && !a.probe
	t.unanswered += uint64(mute)
	l.postponeUnanswered(a, outcomes, blame, now)
}

// postponeUnanswered schedules retries that cost no attempt. An event waits for its topic's next
// probe or, if the topic answers other events, for longer each time. If blame is true, only one
// event was unanswered, and it is charged an attempt instead.
func (l *Ledger) postponeUnanswered(a *Attempt, outcomes []Outcome, blame bool, now time.Time) {
	t := a.topic
	var pause time.Duration
	for i, e := range a.Events {
		o := outcomes[i]
		if o.Result != Unreachable && o.Result != Silent {
			continue
		}
		if blame {
			l.applyAnswer(e, o)
			continue
		}
		if e.charged {
			e.Attempts--
		}
		answersOthers := t.answers != a.answers
		if answersOthers {
			s := e.lane.shard
			s.unanswered[e.Seq]++
			e.Delay = waits.Backoff(s.unanswered[e.Seq], l.MinRetryDelay, l.MaxRetryDelay)
		}
		if pause == 0 && (!answersOthers || o.Result == Unreachable) {
			t.hangs = o.Result == Silent || now.Sub(a.began) >= trialInterval
			pause = l.countTopicFailure(t, a.probe && !a.trial, o.Err, now)
		}
		if !answersOthers || o.Result == Unreachable {
			e.Delay = max(e.Delay, pause, o.RetryAfter)
		}
		if o.GaveUp && !l.gaveUp {
			l.gaveUp = true
			l.changes = append(l.changes, TopicChange{Topic: t.name, Err: o.Err, GaveUp: true})
		}
		l.wakeLater(e.Delay)
		l.setVerdict(e, Retried, o.Err)
	}
}

// countTopicFailure is called once for a failed attempt. It returns the pause before a probe.
func (l *Ledger) countTopicFailure(t *topic, probe bool, err error, now time.Time) time.Duration {
	wasOpen := t.isOpen()
	pause := t.failed(now, probe)
	t.err = err
	if t.isOpen() && !wasOpen {
		l.changes = append(l.changes, TopicChange{Topic: t.name, Err: err})
		l.reviewTopic(t)
		l.trim(t)
	}
	return pause
}

// applyAnswer decides whether an answered event is published, retried or given up.
func (l *Ledger) applyAnswer(e *Event, o Outcome) {
	if o.Result == Acknowledged {
		l.acked = true
		l.setVerdict(e, Published, nil)
		return
	}
	if o.Held {
		if e.charged {
			e.Attempts--
		}
		e.Delay = cmp.Or(o.Policy.MaxDelay, l.MaxRetryDelay)
		if o.RetryAfter > 0 {
			e.Delay = min(e.Delay, o.RetryAfter)
		}
		l.setVerdict(e, Retried, o.Err)
		return
	}
	e.Attempts = e.Spent()
	hasOwnLimit := l.IsMaxAttemptsSet || e.Item.Policy.MaxAttempts != 0
	isUnlimited := o.Policy.Insists() || o.Policy.Retries && !hasOwnLimit
	isExhausted := l.spentAll(e.Item, e.Attempts) && !isUnlimited
	if o.Result == Impossible || isExhausted {
		l.setVerdict(e, deadVerdict(e.Item), o.Err)
		return
	}
	e.Delay = o.RetryAfter
	l.setVerdict(e, Retried, o.Err)
}

// deadVerdict returns how an event is settled that the relay gives up on.
func deadVerdict(i *eventstore.Item) Verdict {
	if i.Policy.Strict && i.OrderingKey() != "" {
		return Blocking
	}
	return Dead
}

// setVerdict queues an event for the settler. If the event stays in the outbox, its lane is held.
// Otherwise the lane's next event becomes available to the workers.
func (l *Ledger) setVerdict(e *Event, v Verdict, err error) {
	e.Verdict, e.Err = v, err
	l.done = append(l.done, e)
	l.signalDone()
	lane := e.lane
	if v.stays() {
		lane.staying++
	} else {
		delete(lane.shard.unanswered, e.Seq)
		delete(lane.shard.failures, e.Seq)
	}
	lane.queue[0] = nil
	lane.queue, lane.publishing = lane.queue[1:], false
	if v.stays() && lane.key.Text != "" {
		l.hold(lane, e)
		return
	}
	l.pass(lane, e)
}
