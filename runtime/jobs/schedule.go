package jobs

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/cron"
	"github.com/outboxgen/outboxgen/internal/runtime/doorbell"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/propagation"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
)

// A schedule has three kinds of control row. Every release locks and advances schedule:NAME, up to
// whose time all ticks are handled. tick:NAME has the last tick that was enqueued. cron:NAME:HASH
// has the time at which an expression took over from another.
const tickPrefix, cronPrefix = "tick:", "cron:"

const (
	// missedAfter is how late a tick may be, beyond the poll interval, before it counts as missed.
	missedAfter = time.Minute
	// maxCatchUp limits the ticks that one transaction enqueues.
	maxCatchUp = 100
	// maxDropped limits the count of dropped ticks.
	maxDropped = 100_000
)

type schedule struct {
	*cron.Schedule
	t          *Type
	args       Args
	last, next time.Time // a cached result of Next
}

func newSchedule(t *Type) (s *schedule, err error) {
	s = &schedule{t: t}
	if s.Schedule, err = cron.Parse(t.Cron, t.Zone); err == nil {
		s.args, err = t.Decode([]byte("{}"))
	}
	return s, err
}

// tickOf returns a job's tick in the zone of its schedule, so that the tick's date is the one that
// the schedule means. It returns the zero time for a job that no schedule has enqueued.
func tickOf(ctx context.Context, t *Type, h headers) time.Time {
	tick := h.Tick
	if ofTest := env.From(ctx).DefaultTick; tick.IsZero() && ofTest != nil {
		tick = ofTest(t.Name)
	}
	if tick.IsZero() {
		return tick
	}

	zone, err := time.LoadLocation(t.Zone)
	if err != nil { // the schedule is invalid, which NewRunner reports
		return tick
	}
	return tick.In(zone)
}

func (r *Runner) addSchedule(t *Type) error {
	if t.Cron == "" {
		return nil
	}
	s, err := newSchedule(t)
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

// stale reports whether a schedule's row should be advanced even without a tick. A row that stays
// stale shows that no runner has the schedule.
func stale(c jobstore.Control, now time.Time) bool { return now.Sub(c.LastTick) > 2*missedAfter }

// controls holds the control rows by name.
type controls map[string]jobstore.Control

func readControls(ctx context.Context, db jobstore.Statements) (controls, time.Time, error) {
	now, err := db.Now(ctx)
	if err != nil {
		return nil, now, err
	}
	rows, err := db.Controls(ctx)
	all := controls{}
	for _, c := range rows {
		all[c.Name] = c
	}
	return all, now, err
}

func expressionRow(t *Type) string {
	return fmt.Sprintf("%s%s:%.8x", cronPrefix, t.Name, sha256.Sum256([]byte(t.Cron+" "+t.Zone)))
}

// expression returns the row of a job's latest expression, if one is recorded.
func (rows controls) expression(job string) (latest jobstore.Control) {
	prefix := cronPrefix + job + ":"
	for name, c := range rows {
		if strings.HasPrefix(name, prefix) && c.LastTick.After(latest.LastTick) {
			latest = c
		}
	}
	return latest
}

// start returns the time after which t's ticks are due, given that those up to handled are not.
// Ticks from before an expression's deployment were not missed.
func (rows controls) start(t *Type, handled, now time.Time) time.Time {
	if name := rows.expression(t.Name).Name; name == "" || name == expressionRow(t) {
		return handled
	}
	return laterOf(handled, now.Add(-missedAfter))
}

// recordExpression makes t's expression the latest, even if the clock was set back.
func (rows controls) recordExpression(
	ctx context.Context, tx jobstore.Statements, t *Type, now time.Time,
) error {
	latest, name := rows.expression(t.Name), expressionRow(t)
	if latest.Name == name {
		return nil
	}
	return setControlTime(ctx, tx, name, laterOf(now, latest.LastTick.Add(time.Millisecond)))
}

func laterOf(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

func setControlTime(ctx context.Context, tx jobstore.Statements, name string, t time.Time) error {
	if _, err := tx.Lock(ctx, name); err != nil {
		return err
	}
	return tx.SetControl(ctx, jobstore.Control{Name: name, LastTick: t})
}

// tick enqueues the jobs of due schedules. It locks only rows that are missing, due or stale.
func (r *Runner) tick(ctx context.Context) error {
	if len(r.schedules) == 0 && time.Since(r.ticked) < missedAfter {
		return nil
	}
	rows, now, err := readControls(ctx, r.db)
	if err != nil {
		return err
	}
	r.ticked = time.Now()
	for _, s := range r.schedules {
		c := rows[schedulePrefix+s.t.Name]
		due := s.due(c.LastTick, now)
		if due || rows[expressionRow(s.t)].Name == "" || stale(c, now) {
			err = errors.Join(err, r.advance(ctx, s, rows, now))
		}
		if due {
			r.store.Doorbell.Ring(doorbell.Wakeup{Queues: []string{s.t.Queue}})
		}
		if o := r.config.Observer; o != nil && !s.next.IsZero() {
			o.Observe(metric.NextTick.With(float64(s.next.Unix()), s.t.String()))
		}
	}
	return errors.Join(err, r.recordRemoved(ctx, rows, now))
}

// recordRemoved records an empty expression for each schedule that this release has removed and no
// other runs. If the schedule is restored, it then starts afresh.
func (r *Runner) recordRemoved(ctx context.Context, rows controls, now time.Time) (err error) {
	for name, c := range rows {
		job, ok := strings.CutPrefix(name, schedulePrefix)
		if !ok || !stale(c, now) || !r.unscheduled(job) {
			continue
		}
		if none := (&Type{Name: job}); rows.expression(job).Name != expressionRow(none) {
			err = errors.Join(err, r.db.Transact(ctx, r.config.Lease/3,
				func(tx jobstore.Statements) error {
					return rows.recordExpression(ctx, tx, none, now)
				}))
		}
	}
	return err
}

// unscheduled reports whether this release is known to have no schedule for a job.
func (r *Runner) unscheduled(job string) bool {
	types := catalogueTypes(r.store)
	known := len(types) > 0
	for _, q := range r.queues {
		for _, route := range q.Routes {
			if route.Type.Name == job {
				types, known = append(types, route.Type), true
			}
		}
	}
	return known && scheduled(types, job) == nil
}

// advance records a schedule's due ticks and enqueues their jobs, in one transaction.
func (r *Runner) advance(ctx context.Context, s *schedule, rows controls, now time.Time) error {
	var p tickPlan
	err := r.db.Transact(ctx, r.config.Lease/3, func(tx jobstore.Statements) error {
		c, err := tx.Lock(ctx, schedulePrefix+s.t.Name)
		if err != nil {
			return err
		}
		if err := rows.recordExpression(ctx, tx, s.t, now); err != nil {
			return err
		}
		c.LastTick = rows.start(s.t, c.LastTick, now)
		p = s.plan(c, now, missedAfter+r.config.PollInterval)
		c.LastTick = p.handled
		if err := tx.SetControl(ctx, c); err != nil {
			return err
		}
		return s.enqueueTicks(ctx, tx, &p)
	})
	if err == nil && len(p.dropped) > 0 {
		r.config.Logger.WarnContext(ctx, "jobs: ticks were dropped, because they were missed or "+
			"are duplicates", "type", s.t.String(), "ticks", len(p.dropped),
			"first", p.dropped[0], "last", p.dropped[len(p.dropped)-1])
		if o := r.config.Observer; o != nil {
			o.Observe(metric.DroppedTicks.With(float64(len(p.dropped)), s.t.String()))
		}
	}
	return err
}

// tickPlan divides the ticks up to handled.
type tickPlan struct {
	run, dropped []time.Time
	handled      time.Time
}

func (s *schedule) plan(c jobstore.Control, now time.Time, tolerance time.Duration) (p tickPlan) {
	if !s.due(c.LastTick, now) { // another running release may have a tick in the last minute
		return tickPlan{handled: laterOf(c.LastTick, now.Add(-missedAfter))}
	}
	switch p.handled = s.Last(now); {
	case c.Paused:
	case s.t.RunMissed:
		p.run = s.Between(c.LastTick, now, maxCatchUp)
		p.handled = p.run[len(p.run)-1]
	case s.t.SkipMissed && now.Sub(p.handled) > tolerance:
		p.dropped = s.Between(c.LastTick, now, maxDropped)
	default:
		p.run = []time.Time{p.handled}
		p.dropped = s.Between(c.LastTick, p.handled.Add(-time.Second), maxDropped)
	}
	return p
}

func (s *schedule) enqueueTicks(ctx context.Context, tx jobstore.Statements, p *tickPlan) error {
	var last time.Time
	for _, tick := range p.run {
		switch ref, err := s.enqueueTick(ctx, tx, tick); {
		case err != nil:
			return err
		case ref.Duplicate:
			p.dropped = append(p.dropped, tick)
		default:
			last = tick
		}
	}
	if last.IsZero() {
		return nil
	}
	return setControlTime(ctx, tx, tickPrefix+s.t.Name, last)
}

func (s *schedule) enqueueTick(
	ctx context.Context, tx jobstore.Statements, tick time.Time,
) (Ref, error) {
	o := optionsOf(propagation.Without(ctx), nil) // a tick belongs to no request
	o.headers.Tick = tick
	d, err := o.draft(s.args)
	if err != nil {
		return Ref{}, err
	}
	c := caller{Statements: tx}
	if err := c.lockKeys(ctx, d); err != nil {
		return Ref{}, err
	}
	return c.enqueue(ctx, d)
}
