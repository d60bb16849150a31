package jobs

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/jobrows"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
)

// sweepDead deletes the dead and cancelled jobs whose retention has passed, unless their hook has
// yet to run.
func (q *queue) sweepDead(ctx context.Context) (int, error) {
	if q.shortestRetention() == 0 || time.Now().Before(q.nextSweepDead) {
		return 0, nil
	}
	jobs, err := q.pastRetention(ctx)
	if err == nil && len(jobs) > 0 && q.hasHooks() {
		var due []*jobstore.Record
		due, err = jobrows.DeathsDue(ctx, q.r.db.Editor(), q.Name)
		for _, r := range due {
			jobs = slices.DeleteFunc(jobs, func(j jobstore.Ref) bool { return j.Seq == r.Seq })
		}
	}
	if len(jobs) == 0 || err != nil {
		return 0, err
	}

	failed, err := q.expiredFailures(ctx)
	if err != nil {
		return 0, err
	}
	deleted, err := q.r.db.Delete(ctx, jobs, jobstore.Dead)
	if lost := len(failed) - len(without(failed, deleted)); lost > 0 {
		q.r.config.Logger.WarnContext(ctx, "jobs: dead jobs were deleted, because they are older "+
			"than dead_retention", "queue", q.Name, "jobs", lost)
	}
	if len(deleted) > 0 {
		q.r.nextHoldCheck = time.Time{} // the same round of upkeep releases their keys
	}
	return len(deleted), err
}

// expiredFailures returns a batch of the expired jobs that were not cancelled.
func (q *queue) expiredFailures(ctx context.Context) ([]jobstore.Ref, error) {
	if q.DeadRetention == 0 {
		return nil, nil
	}
	return q.r.db.Editor().Expired(ctx, q.olderThan(q.DeadRetention, batchSize), false)
}

// shortestRetention returns the age from which a dead or cancelled job may be deleted, or 0 if both
// kinds are kept.
func (q Queue) shortestRetention() time.Duration {
	dead, cancelled := q.DeadRetention, q.CancelledRetention
	return min(cmp.Or(dead, cancelled), cmp.Or(cancelled, dead))
}

func (q *queue) olderThan(age time.Duration, limit int) jobstore.Scan {
	return jobstore.Scan{Queue: q.Name, State: jobstore.Dead, Ahead: -age, Limit: limit}
}

// pastRetention returns a batch of the dead and cancelled jobs whose retention has passed.
func (q *queue) pastRetention(ctx context.Context) ([]jobstore.Ref, error) {
	if q.CancelledRetention == 0 {
		return q.r.db.Due(ctx, q.olderThan(q.DeadRetention, batchSize))
	}
	e, began := q.r.db.Editor(), time.Now()
	jobs, err := e.Expired(ctx, q.olderThan(q.CancelledRetention, batchSize), true)
	if err == nil && q.DeadRetention > 0 {
		var dead []jobstore.Ref
		dead, err = e.Expired(ctx, q.olderThan(q.DeadRetention, batchSize-len(jobs)), false)
		jobs = append(jobs, dead...)
	}
	// The search for one kind reads past the jobs of the kind that is kept for longer.
	if took := time.Since(began); err == nil && len(jobs) < batchSize && took > slowProbe {
		q.nextSweepDead = time.Now().Add(min(100*took, time.Minute))
	}
	return jobs, err
}
