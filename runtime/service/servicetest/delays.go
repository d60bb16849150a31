package servicetest

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// clock tracks the skipped time. A delay counts from the time at which it was first seen.
type clock struct {
	skipped, end time.Duration
	seenAt       map[delayID]time.Duration
}

// delayID changes when a job is retried, snoozed or rescheduled.
type delayID struct {
	id       outbox.ID
	seq, due int64
}

// delay is an event or job that has not run yet.
type delay struct {
	id      outbox.ID
	seq     int64
	due     time.Time
	isRetry bool
	end     func() error

	at time.Duration // the skipped time at which it is due
}

// skip ends the next delay, and reports whether any work may have become due.
func (r *run[Tx]) skip(ctx context.Context, handlers binding.Set) (more bool, _ error) {
	events, eventsErr := r.waitingEvents(ctx)
	waiting, jobsErr := r.waitingJobs(ctx, handlers)
	database, err := r.store.Inspect(ctx, storage.InspectParams{})
	if err := cmp.Or(eventsErr, jobsErr, err); err != nil {
		return false, err
	}
	r.result.Delayed = len(events) + len(waiting)
	next, isDue := r.clock.next(database.Now, slices.Concat(events, waiting))
	if next == nil {
		return isDue, nil
	}
	return true, next.end()
}

// settled marks work that was due in an earlier round. If it is still there, it waits for its key.
const settled = -1

// next returns the delay to end, if any, and advances the clock to it. It returns no delay if some
// work has become due by itself, which it reports.
func (c *clock) next(now time.Time, all []delay) (first *delay, isDue bool) {
	for _, d := range all {
		id, left := delayID{d.id, d.seq, d.due.UnixMicro()}, d.due.Sub(now)
		if _, seen := c.seenAt[id]; !seen {
			c.seenAt[id] = c.skipped
		}
		if left <= 0 {
			isDue = isDue || c.seenAt[id] != settled
			c.seenAt[id] = settled
			continue
		}
		d.at = c.seenAt[id] + min(left, math.MaxInt64/2)
		if d.isRetry && left <= time.Second { // the runner waits that long after a failed commit
			d.at = 0
		}
		if d.at <= c.end && (first == nil || d.at < first.at) {
			first = &d
		}
	}
	if isDue || first == nil {
		return nil, isDue
	}
	c.skipped = max(c.skipped, first.at)
	return first, false
}

type delayEnder interface {
	EndDelay(context.Context, storage.EventStatus) error
}

func (r *run[Tx]) waitingEvents(ctx context.Context) (all []delay, _ error) {
	for _, state := range []storage.State{storage.StatePending, storage.StateDelayed} {
		found, err := r.store.FindEvents(ctx,
			storage.FindEventsParams{State: state, Limit: maxCalls})
		if err != nil {
			return nil, err
		}
		for _, e := range found.Events {
			d := delay{id: e.Message.ID, seq: e.Seq, due: e.NextAt, end: func() error {
				if store, ok := r.store.(delayEnder); ok {
					return store.EndDelay(ctx, e)
				}
				return errors.New("only a generated store can skip delays")
			}}
			if state == storage.StateDelayed {
				d.due = e.At
			}
			all = append(all, d)
		}
	}
	return all, nil
}

func (r *run[Tx]) waitingJobs(ctx context.Context, handlers binding.Set) (all []delay, _ error) {
	store, ok := r.store.(jobs.Store)
	if !ok {
		return nil, nil
	}
	db := store.JobStore()
	found, err := db.List(ctx, jobstore.Page{State: jobs.StateReady, Limit: math.MaxInt32})
	for _, j := range found {
		if q := handlers.Queue(j.Queue); q == nil || !q.Handled {
			continue
		}
		end := func() error {
			_, err := db.Move(ctx, []jobstore.Ref{j.Ref}, jobstore.Move{From: j.State, To: j.State})
			return err
		}
		all = append(all, delay{id: j.ID, due: j.AvailableAt, isRetry: j.Error != "", end: end})
	}
	return all, err
}
