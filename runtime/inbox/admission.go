package inbox

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/delivery"
	"github.com/outboxgen/outboxgen/runtime/internal/relayed"
)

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
	usual       time.Duration   // the time of the slowest recent transactions that succeeded
	running     int             // transactions
	retrying    int             // those of them that are for slow events
	retriesHang bool            // no slow event has succeeded since the last timeout
}

// applicant is a delivery that an admission knows. The methods do nothing if it is nil.
type applicant struct {
	*admission
	event   chance
	isSlow  bool
	timeout time.Duration
	cancel  context.CancelCauseFunc
	timers  []*time.Timer
	began   time.Time
	refusal error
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
	if hasWaited || time.Since(a.foundAt) > 2*timeout {
		needs = max(needs, timeout/10)
	}
	ctx, p.cancel = context.WithCancelCause(ctx)
	p.refuseAfter(time.Until(deadline)-needs, errTooLate, func() bool { return a.running > 0 })
	if p.isSlow { // it needs its whole timeout, and must not keep the sender from other keys
		p.refuseAfter(startupTime, errRetriesHang,
			func() bool { return a.retrying > 0 && a.retriesHang })
	}
	return ctx, p
}

// refuseAfter ends the wait after d, if isBusy then reports true. It calls isBusy with mu held.
func (p *applicant) refuseAfter(d time.Duration, refusal error, isBusy func() bool) {
	p.timers = append(p.timers, time.AfterFunc(d, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.began.IsZero() && isBusy() {
			p.refusal = refusal
			p.cancel(refusal)
		}
	}))
}

// isRetry reports whether the transaction belongs in the retries' share of the pool.
func (p *applicant) isRetry() bool { return p != nil && p.isSlow }

// begin records that the transaction has its connection, unless the delivery has been refused.
// A store calls it again when it repeats the transaction after a conflict.
func (p *applicant) begin() error {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.refusal == nil && p.began.IsZero() {
		p.began = time.Now()
		p.count(1)
	}
	return p.refusal
}

func (p *applicant) count(n int) {
	p.running += n
	if p.isSlow {
		p.retrying += n
	}
}

// leave records the result of the transaction. It returns the refusal, if any, and otherwise err.
func (p *applicant) leave(wasCalled bool, err error) error {
	if p == nil {
		return err
	}
	for _, timer := range p.timers {
		timer.Stop()
	}
	p.cancel(nil)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.refusal != nil {
		p.remember(p.isSlow)
		return p.refusal
	}
	if !p.began.IsZero() {
		p.count(-1)
	}
	if wasCalled {
		p.learn(time.Since(p.began), err)
	}
	return err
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
		p.retriesHang = true
		p.remember(true)
	default:
		p.remember(p.isSlow)
	}
}

func (p *applicant) remember(isSlow bool) {
	if p.slow == nil || len(p.slow) >= maxRestricted {
		p.slow = map[chance]bool{}
	}
	p.slow[p.event] = isSlow
}
