package jobs

import (
	"context"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
)

// Schedules describes the schedules of a generated store's catalogue.
func (o Operator) Schedules(ctx context.Context) (all []ScheduleStatus, _ error) {
	rows, now, err := readControls(ctx, o.store.Jobs)
	if err != nil {
		return nil, err
	}
	for _, t := range catalogueTypes(o.store) {
		if t.Cron == "" {
			continue
		}
		s, err := newSchedule(t)
		if err != nil {
			return nil, fmt.Errorf("jobs: %s: %w", t, err)
		}
		c, seen := rows[schedulePrefix+t.Name]
		status := ScheduleStatus{
			Job: t.Name, Cron: t.Cron, Zone: t.Zone, Paused: c.Paused,
			Last: rows[tickPrefix+t.Name].LastTick.UTC(),
		}
		if seen {
			status.Next = s.Next(c.LastTick)
			status.Overdue = !c.Paused && now.Sub(status.Next) > missedAfter
		}
		all = append(all, status)
	}
	return all, nil
}

// RunSchedule enqueues an extra run of a scheduled job, named without its version, even if the
// schedule is paused. The handler receives tick as Info.Tick, or the current time if it is zero.
// Key order and uniqueness apply as usual, and the schedule's own ticks do not change.
func RunSchedule(ctx context.Context, store Store, job string, tick time.Time) (ref Ref, _ error) {
	opened := open(store)
	t, db := scheduled(catalogueTypes(opened), job), opened.Jobs
	if t == nil {
		return ref, fmt.Errorf("jobs: %q is not a scheduled job", job)
	}
	s, err := newSchedule(t)
	if err == nil && tick.IsZero() {
		tick, err = db.Now(ctx)
	}
	if err == nil {
		err = db.Transact(ctx, operatorIdle, func(tx jobstore.Statements) (err error) {
			ref, err = s.enqueueTick(ctx, tx, tick.UTC())
			return err
		})
	}
	if err != nil {
		return Ref{}, err
	}
	opened.Doorbell.RingAll()
	_, _ = opened.Notify(ctx, eventstore.NotifyParams{}) // polling covers a failure
	return ref, nil
}

// catalogueTypes returns the jobs of a generated store, or nil for any other store.
func catalogueTypes(store *parts.Store) []*Type {
	if s, ok := store.Catalogue.(interface{ JobTypes() []*Type }); ok {
		return s.JobTypes()
	}
	return nil
}

// scheduled returns the version of a job that has a schedule, or nil.
func scheduled(types []*Type, job string) *Type {
	for _, t := range types {
		if t.Name == job && t.Cron != "" {
			return t
		}
	}
	return nil
}

// TypesOf returns the jobs that a store's catalogue declares.
func TypesOf(store Store) []*Type { return catalogueTypes(parts.Of(store)) }
