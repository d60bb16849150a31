package outboxwebhook

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const (
	// paceFor is how long a measured rate applies. The endpoint's limit may change, and a 429 may
	// concern only some events.
	paceFor = 30 * time.Second
	// minThrottled is how many 429s within a second start the pacing.
	minThrottled = 5
	// maxPaceWait is how long a request waits in the publisher, where it occupies a relay's worker.
	maxPaceWait = 200 * time.Millisecond
	// maxDeferral limits how far ahead events are scheduled.
	maxDeferral = 2 * time.Minute
)

var errPaced = errors.New("outboxwebhook: the event waits for the endpoint's rate limit")

// pacer keeps requests near the rate that an endpoint accepts, if it answers 429 without
// Retry-After. An endpoint that accepts nothing is left to the relay's circuit breaker.
type pacer struct {
	mu                  sync.Mutex
	second              time.Time // when the counts were reset
	accepted, throttled int
	rate, floor         float64   // requests per second
	until               time.Time // when the pacing ends
	next                time.Time // the earliest start of another request
	deferred            time.Time // when the last deferred event is due
}

// wait blocks briefly until a request may start. If that would take longer, it returns an error
// that has the relay retry the event in its turn, at no cost.
func (p *pacer) wait(ctx context.Context) error {
	delay, err := p.reserve(time.Now())
	if delay <= 0 {
		return err
	}
	if !waits.Sleep(ctx, delay) {
		return fmt.Errorf("%w: %w", errPaced, ctx.Err())
	}
	return nil
}

func (p *pacer) reserve(now time.Time) (time.Duration, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.adjust(now); now.After(p.until) {
		return 0, nil
	}
	interval := time.Duration(float64(time.Second) / p.rate)
	if delay := max(0, p.next.Sub(now)); delay <= maxPaceWait {
		p.next = now.Add(delay + interval)
		return delay, nil
	}
	delay := max(p.deferred.Sub(now), maxPaceWait) + interval
	if delay > maxDeferral { // the breaker keeps the rest of a long backlog from being rewritten
		return 0, outbox.Unreachable(errPaced)
	}
	p.deferred = now.Add(delay)
	return 0, outbox.RetryAfter(outbox.Held(errPaced), delay)
}

// note counts a response.
func (p *pacer) note(r *http.Response) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case r.StatusCode/100 == 2:
		p.accepted++
	case r.StatusCode == http.StatusTooManyRequests &&
		retryAfter(r.Header) == 0 && r.Header.Get(headerWait) == "":
		p.throttled++
	}
}

// adjust sets the rate once a second. The floor keeps 429s that do not depend on the rate from
// lowering it further and further.
func (p *pacer) adjust(now time.Time) {
	if now.Sub(p.second) < time.Second {
		return
	}
	const headroom = 1.1
	measured := headroom * float64(p.accepted)
	switch isOverloaded := p.accepted > 0 && 4*p.throttled > p.accepted; {
	case now.After(p.until):
		if isOverloaded && p.throttled >= minThrottled {
			p.rate, p.floor, p.until = measured, measured/2, now.Add(paceFor)
		}
	case isOverloaded:
		p.rate = max(p.floor, min(p.rate, measured))
	case p.throttled == 0:
		p.rate *= headroom
	}
	p.second, p.accepted, p.throttled = now, 0, 0
}
