package inbox

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/delivery"
	"github.com/outboxgen/outboxgen/runtime/internal/relayed"
)

// briefWait is enough to open a connection, and too short for a relay to take it for silence.
const briefWait = 250 * time.Millisecond

var (
	errTooLate = relayed.Mark(errors.New("other handlers kept the connections until too little "+
		"of the timeout was left, so the message waits, at no cost in attempts"),
		delivery.ErrDelayed)
	errRetriesHang = relayed.Mark(errors.New("the handler timed out before, and other such "+
		"retries are using their share of the connections, so the message waits, at no cost in "+
		"attempts"), errCrowded)
)

// admission limits the wait for a connection when a sender keeps and repeats the messages, as on
// the local transport. The timeout is often short there, and includes that wait. Without a limit,
// every handler behind a long queue would start just before its deadline. Healthy events would
// then time out, and hanging ones would never be charged an attempt, and so never back off.
//
// A delivery therefore stops waiting once too little time is left for its handler. An event that
// has timed out all the same is slow. Like a stored message, it then uses the retries' share of
// the pool, which leaves room for other keys. No running handler is cancelled, and a delivery gives
// way only to running handlers, so a slow database cannot keep all of them from starting.
type admission struct {
	mu          sync.Mutex
	slow        map[chance]bool // false for an event that has only run out of time while waiting
	foundAt     time.Time       // when a further event last turned out to be slow
	timedOutAt  time.Time       // when any slow event last timed out
	usual       time.Duration   // the time of the slowest recent handlers that succeeded
	running     int             // handlers
	retrying    int             // those of them that are for slow events
	retriesHang bool            // no slow event has succeeded since the last timeout
}

// applicant is a delivery that an admission knows. The methods do nothing if it is nil.
type applicant struct {
	*admission
	event    chance
	isSlow   bool
	timeout  time.Duration
	cancel   context.CancelCauseFunc
	timers   []*time.Timer
	hasBegun bool
	calledAt time.Time
	refusal  error
}

// enter returns a context that ends if the delivery should stop waiting for its transaction.
func (a *admission) enter(ctx context.Context, event chance) (context.Context, *applicant) {
	info := delivery.From(ctx)
	deadline, limited := ctx.Deadline()
	if !info.Shared || !limited {
		return ctx, nil
	}
	timeout := deadline.Sub(info.Arrived)
	a.mu.Lock()
	defer a.mu.Unlock()
	isSlow, hasWaited := a.slow[event]
	p := &applicant{admission: a, event: event, isSlow: isSlow, timeout: timeout}
	needs := min(2*a.usual, timeout-timeout/10)
	// A handler needs some time to show that it hangs. While hanging events are being found, a new
	// event may wait for longer, and so passes those that arrived with them.
	if hasWaited || !p.isRecent(a.foundAt) {
		needs = max(needs, timeout/10)
	}
	ctx, p.cancel = context.WithCancelCause(ctx)
	brief := min(briefWait, timeout/10)
	p.refuseAfter(max(brief, time.Until(deadline)-needs), errTooLate,
		func() bool { return a.running > 0 })
	if p.isSlow { // it needs its whole timeout, and must not keep the sender from other keys
		p.refuseAfter(brief, errRetriesHang, func() bool { return a.retrying > 0 && a.retriesHang })
	}
	return ctx, p
}

func (p *applicant) isRecent(t time.Time) bool { return time.Since(t) <= 2*p.timeout }

// refuseAfter ends the wait after d, if isBusy then reports true. It calls isBusy with mu held.
func (p *applicant) refuseAfter(d time.Duration, refusal error, isBusy func() bool) {
	p.timers = append(p.timers, time.AfterFunc(d, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if !p.hasBegun && isBusy() {
			p.refusal = refusal
			p.cancel(refusal)
		}
	}))
}

// isRetry reports whether the transaction belongs in the retries' share of the pool.
func (p *applicant) isRetry() bool { return p != nil && p.isSlow }

// begin records that the transaction has its connection, unless the delivery has been refused.
func (p *applicant) begin() error {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hasBegun = p.refusal == nil
	return p.refusal
}

// call records the first call of the handler. Other deliveries give way only from then on, because
// a claim that hangs points to an outage.
func (p *applicant) call() {
	if p == nil || !p.calledAt.IsZero() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.calledAt = time.Now()
	p.count(1)
}

func (p *applicant) count(n int) {
	p.running += n
	if p.isSlow {
		p.retrying += n
	}
}

// leave records the result of the transaction. It returns the refusal, if any, and otherwise err.
func (p *applicant) leave(err error) error {
	if p == nil {
		return err
	}
	for _, timer := range p.timers {
		timer.Stop()
	}
	p.cancel(nil)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case !p.calledAt.IsZero():
		p.count(-1)
		p.learn(time.Since(p.calledAt), err)
	case err == nil:
		delete(p.slow, p.event)
	case p.refusal == errTooLate, errors.Is(err, context.DeadlineExceeded):
		// Healthy work can leave a small pool no room for retries. The event then joins that work.
		p.remember(p.isSlow && (p.retrying > 0 || p.isRecent(p.timedOutAt)))
	}
	return cmp.Or(p.refusal, err)
}

// learn records how a call of the handler ended. The caller holds mu.
func (p *applicant) learn(took time.Duration, err error) {
	timedOut := err == errCrowded || errors.Is(err, context.DeadlineExceeded)
	switch {
	case !timedOut:
		delete(p.slow, p.event)
		p.retriesHang = p.retriesHang && !p.isSlow
		if err == nil {
			p.usual = max(took, p.usual-p.usual/16)
		}
	case took >= p.timeout/20:
		if !p.isSlow {
			p.foundAt = time.Now()
		}
		p.retriesHang, p.timedOutAt = true, time.Now()
		p.remember(true)
	default:
		p.remember(p.isSlow)
	}
}

func (p *applicant) remember(isSlow bool) {
	if p.slow == nil {
		p.slow = map[chance]bool{}
	}
	if len(p.slow) >= maxRestricted {
		maps.DeleteFunc(p.slow, func(_ chance, isSlow bool) bool { return !isSlow })
		maps.DeleteFunc(p.slow, func(chance, bool) bool { return len(p.slow) > maxRestricted/2 })
	}
	p.slow[p.event] = isSlow
}
