package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// A runner looks for keys that should have been released. They exist if a command was interrupted,
// found the key's next job locked, or belongs to a release that does not know holds. The search
// reads every hold, so it is repeated less often if it is slow.
const minHoldCheckInterval, maxHoldCheckInterval = 5 * time.Second, time.Minute

// addHold must precede the move that stores a death, because a claim could otherwise start the
// key's next job in between. The hold has no effect unless that move succeeds.
func (a *Attempt) addHold(ctx context.Context, s jobstore.Statements) error {
	if !a.holdsKeyIfDead() {
		return nil
	}
	if a.route.Type.Unique != "" { // ByUnique and its twins must find it without the value
		if err := a.k.r.tracker.track(ctx, s, []int64{a.job.Seq}, false); err != nil {
			return err
		}
	}
	return s.AddHold(ctx, jobstore.Hold{Ref: a.job.Ref, Queue: a.q.Name})
}

// addHolds calls addHold for attempts that share a verdict, if they have failed for good.
func addHolds(ctx context.Context, s jobstore.Statements, v verdict, attempts []*Attempt) error {
	if v.outcome != outcomeDead {
		return nil
	}
	for _, a := range attempts {
		if err := a.addHold(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// holdsKeyIfDead reports whether the later jobs of the key must wait if the job dies. A death
// handler compensates for the job, so they need not wait unless the handler cannot be called.
func (a *Attempt) holdsKeyIfDead() bool {
	if a.job.Key == "" || a.route.Type.Parks {
		return false
	}
	if a.route.OnDead == nil {
		return true
	}
	_, undecodable := a.route.Type.Decode(a.job.Payload)
	return undecodable != nil
}

// mayHoldKey reports whether the job holds its key if it has a hold.
func (r *record) mayHoldKey() bool {
	return r.Key != "" && cmp.Or(r.Outcome, r.State) == jobstore.Dead && !r.Cancel
}

// holdsKey reports whether the job is dead, and keeps the later jobs of its key waiting. It fails
// if the role may not read the holds, because the caller would otherwise leave a key held.
func (r *record) holdsKey(ctx context.Context, s jobstore.Statements) (bool, error) {
	if !r.mayHoldKey() {
		return false, nil
	}
	found, err := s.HasHold(ctx, r.Ref)
	if handlertx.IsDenied(err) || errors.Is(err, jobstore.ErrHoldsDenied) {
		return false, fmt.Errorf("jobs: dead job %s may hold its key; grant SELECT on job_hold: %w",
			r.ID, err)
	}
	return found, err
}

// releaseKeys continues the keys whose dead jobs have been replayed, cancelled, erased or deleted.
// It returns how many holds it has deleted.
func releaseKeys(ctx context.Context, db jobstore.DB, idle time.Duration) (total int, _ error) {
	for {
		ended, err := db.EndedHolds(ctx, batchSize)
		if err != nil {
			return total, err
		}

		released := 0
		for queue, jobs := range byQueue(ended) {
			var n int
			err := withQueueLock(ctx, db, queue, idle, func(s jobstore.Statements) (err error) {
				n, err = deleteHolds(ctx, s, queue, jobs)
				return err
			})
			if err != nil {
				return total, err
			}
			released += n
		}

		total += released
		if len(ended) < batchSize || released == 0 {
			return total, nil
		}
	}
}

// releaseKeysAsOnlyWriter is releaseKeys within a transaction that needs no lock on a queue.
func releaseKeysAsOnlyWriter(ctx context.Context, s jobstore.Statements) error {
	for {
		ended, err := s.EndedHolds(ctx, batchSize)
		if err != nil || len(ended) == 0 {
			return err
		}
		for queue, jobs := range byQueue(ended) {
			if _, err := deleteHolds(ctx, s, queue, jobs); err != nil {
				return err
			}
		}
	}
}

func byQueue(holds []jobstore.Hold) map[string][]jobstore.Ref {
	jobs := map[string][]jobstore.Ref{}
	for _, h := range holds {
		jobs[h.Queue] = append(jobs[h.Queue], h.Ref)
	}
	return jobs
}

// deleteHolds releases the successors of jobs whose holds have ended. It keeps the hold of a key
// whose next job is locked, so that a later call tries again.
func deleteHolds(
	ctx context.Context, s jobstore.Statements, queue string, jobs []jobstore.Ref,
) (int, error) {
	released, err := releaseHeads(ctx, s, queue, jobs)
	if err != nil {
		return 0, err
	}
	for _, j := range released {
		if err := s.DeleteHold(ctx, j); err != nil {
			return 0, err
		}
	}
	return len(released), nil
}

// checkHolds calls releaseKeys if that is due, and wakes the queues if any key continues.
func (r *Runner) checkHolds(ctx context.Context) error {
	began := time.Now()
	if began.Before(r.nextHoldCheck) {
		return nil
	}

	n, err := releaseKeys(ctx, r.db, r.config.Lease/3)
	pause := minHoldCheckInterval
	if n == 0 {
		pause = min(max(pause, 100*time.Since(began)), maxHoldCheckInterval)
	}
	r.nextHoldCheck = time.Now().Add(pause)

	if n > 0 {
		for _, q := range r.queues {
			waits.Signal(q.wake)
		}
	}
	return err
}
