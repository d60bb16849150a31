package jobs

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/cron"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstore"
)

// missedAfter is how late a tick may be, beyond the poll interval, before it counts as missed.
const missedAfter = time.Minute

type schedule struct {
	*cron.Schedule
	name       string // of its control row
	args       Args
	skipMissed bool
	last, next time.Time // a cached result of Next
}

func (r *Runner) addSchedule(t *Type) (err error) {
	if t.Cron == "" {
		return nil
	}
	s := &schedule{name: schedulePrefix + t.Name, skipMissed: t.SkipMissed}
	if s.Schedule, err = cron.Parse(t.Cron, t.Zone); err != nil {
		return err
	}
	s.args, err = t.Decode([]byte("{}"))
	r.schedules = append(r.schedules, s)
	return err
}

// due reports whether there is a tick after last and not after now.
func (s *schedule) due(last, now time.Time) bool {
	if !last.Equal(s.last) {
		s.last, s.next = last, s.Next(last)
	}
	return !s.next.IsZero() && !s.next.After(now)
}

// stale reports whether a schedule's row should be advanced even without a tick. Otherwise, a
// release with a new expression would take its past ticks for missed ones, and run the job again.
func stale(c jobstore.Control, now time.Time) bool { return now.Sub(c.LastTick) > 2*missedAfter }

// tick enqueues the jobs of due schedules. It locks only rows that are missing, due or stale.
func (r *Runner) tick(ctx context.Context) error {
	if len(r.schedules) == 0 {
		return nil
	}
	now, err := r.db.Now(ctx)
	if err != nil {
		return err
	}
	rows, err := r.db.Controls(ctx)
	if err != nil {
		return err
	}
	for _, s := range r.schedules {
		i := slices.IndexFunc(rows, func(c jobstore.Control) bool { return c.Name == s.name })
		if i < 0 || s.due(rows[i].LastTick, now) || stale(rows[i], now) {
			err = errors.Join(err, r.advance(ctx, s, now))
			r.store.Doorbell().Ring()
		}
	}
	return err
}

// advance records a schedule's latest tick and enqueues its job, in one transaction.
func (r *Runner) advance(ctx context.Context, s *schedule, now time.Time) error {
	return r.db.Transact(ctx, r.config.Lease/3, func(tx jobstore.Statements) error {
		c, err := tx.Lock(ctx, s.name)
		due := err == nil && s.due(c.LastTick, now)
		if err != nil || !due && !stale(c, now) {
			return err
		}
		if !due {
			c.LastTick = now.Add(-missedAfter) // another running release may have a later tick
			return tx.SetControl(ctx, c)
		}
		c.LastTick = s.Last(now)
		skip := s.skipMissed && now.Sub(c.LastTick) > missedAfter+r.config.PollInterval
		if err := tx.SetControl(ctx, c); err != nil || skip || c.Paused {
			return err
		}
		_, err = enqueue(ctx, tx, s.args, func(o *options) { o.headers.Tick = c.LastTick })
		return err
	})
}
