package jobs

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
)

// Rate limits a queue to Jobs attempts in any period of length Per, across all runners. Attempts
// are spaced evenly. The zero value is no limit.
type Rate struct {
	// Jobs is the number of attempts.
	Jobs int
	// Per is the length of the period.
	Per time.Duration
}

// rate gives a Rate its methods.
type rate Rate

func (r rate) valid() bool { return r == rate{} || r.Jobs > 0 && r.Per > 0 }

// slack is how far claims may fall behind and still catch up, so that they can start several jobs.
func (r rate) slack() time.Duration { return min(r.Per/20, time.Second) }

// interval is the time between attempts. It allows for the slack, and is rounded up to the
// database's precision.
func (r rate) interval() time.Duration {
	exact := (r.Per + r.slack()) / time.Duration(r.Jobs)
	return exact.Truncate(time.Microsecond) + time.Microsecond
}

// allow returns how many attempts may start at now, given the time from which the next one may.
// It also returns that time, corrected for idleness, a raised rate or a clock that was set back.
func (r rate) allow(next, now time.Time) (int, time.Time) {
	if latest := now.Add(r.interval()); next.After(latest) {
		return 0, latest
	}
	if next = laterOf(now.Add(-r.slack()), next); next.After(now) {
		return 0, next
	}
	return 1 + int(now.Sub(next)/r.interval()), next
}

// withinRate calls start with the number of jobs, at most n, that the queue's rate allows, and
// records how many it started. The queue's control row holds the time of the next attempt.
func (q *queue) withinRate(
	ctx context.Context, s jobstore.Statements, n int, start func(n int) (int, error),
) error {
	if q.Rate.Jobs == 0 {
		_, err := start(n)
		return err
	}
	c, err := s.Lock(ctx, queuePrefix+q.Name)
	if err != nil {
		return err
	}
	now, err := s.Now(ctx)
	if err != nil {
		return err
	}
	allowed, next := rate(q.Rate).allow(c.LastTick, now)
	started, err := start(min(n, allowed))
	next = next.Add(time.Duration(started) * rate(q.Rate).interval())
	q.rateWait = time.Now().Add(next.Sub(now))
	if err != nil || started == 0 && !next.Before(c.LastTick) {
		return err
	}
	c.LastTick = next
	return s.SetControl(ctx, c)
}
