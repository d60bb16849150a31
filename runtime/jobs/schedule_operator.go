package jobs

import (
	"context"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Schedules describes the schedules of a generated store's catalogue.
func (o operator) Schedules(ctx context.Context) (all []jobstore.ScheduleStatus, _ error) {
	rows, now, err := readControls(ctx, o.store.JobStore())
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
		status := jobstore.ScheduleStatus{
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
	t, db := scheduled(catalogueTypes(store), job), store.JobStore()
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
	store.Doorbell().Ring()
	_, _ = store.Notify(ctx, storage.NotifyParams{}) // polling covers a failure
	return ref, nil
}

// catalogueTypes returns the jobs of a generated store, or nil for any other store.
func catalogueTypes(store Store) []*Type {
	if s, ok := store.(interface{ JobTypes() []*Type }); ok {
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
