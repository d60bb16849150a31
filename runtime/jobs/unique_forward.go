package jobs

import (
	"context"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
)

// A duplicate brings a later twin forward, unless the twin is waiting for the end of a backoff.
// Duplicates would otherwise use up the twin's attempts. A job's row does not show why the job is
// delayed, so runners note the end of each backoff in job_tracked.

// bringForward gives a locked job the due time of its duplicate, if that is earlier.
func (r *record) bringForward(ctx context.Context, s jobstore.Statements, duplicate *record) error {
	e, due := s.Editor(), duplicate.AvailableAt
	if !r.dueAfter(due) || duplicate.meta.KeepTwinTime {
		return nil
	}
	if backoff, err := r.inBackoff(ctx, e); backoff || err != nil {
		return err
	}
	r.AvailableAt = laterOf(r.Now, due)
	return r.save(ctx, e)
}

// dueAfter reports whether the job would do a duplicate's work later than the duplicate's due time.
func (r *record) dueAfter(due time.Time) bool {
	return r.waiting() && r.AvailableAt.After(laterOf(r.Now, due))
}

// noteSlack allows for the time between a runner's note and its change to the job.
const noteSlack = 10 * time.Second

// inBackoff reports whether a delayed job may be waiting for a retry, rather than for the end of a
// snooze or for a time that a caller chose.
func (r *record) inBackoff(ctx context.Context, e jobstore.Editor) (bool, error) {
	if r.Attempts == 0 || r.Error == expiredText { // no backoff follows a crash
		return false, nil
	}
	n, err := readNote(ctx, e, r.Seq)
	return n.Fence != r.Fence || r.AvailableAt.Sub(n.RetryAt).Abs() < noteSlack, err
}

// noteBackoffs records the backoff, or the lack of one, for each job that v makes ready and that
// can still have duplicates.
func (t *tracker) noteBackoffs(
	ctx context.Context, s jobstore.Statements, v verdict, attempts []*Attempt,
) error {
	if v.move.To != jobstore.Ready || strings.HasPrefix(v.move.Error, dyingText) {
		return nil
	}
	var backoff time.Duration
	if v.outcome == outcomeRetried {
		backoff = v.move.Delay
	}
	for _, a := range attempts {
		_, dying := a.dying()
		failed := a.job.Attempts > 1 || !v.move.Refund
		holdsValue := a.route.Type.Unique != "" && !releasesAtStart(a.route)
		// If the lease may have been lost, the note of a later attempt must not be replaced.
		mayBeLost := context.Cause(a.ctx) == ErrLeaseLost
		if !failed || !holdsValue || dying || mayBeLost || t.off.Load() {
			continue
		}
		note := jobstore.Note{Fence: a.job.Fence}
		if err := s.Editor().SaveNote(ctx, a.job.Seq, note, backoff); err != nil {
			return err
		}
	}
	return nil
}

// bringTwinForward makes the twin due no later than the job. It returns false if it cannot do so
// without waiting or risking a serialisation failure. A runner does it then, as it merges the two.
func (o *offer) bringTwinForward(ctx context.Context) (inTime bool, _ error) {
	if o.twin.ID == o.job.ID || !o.twin.dueAfter(o.due(o.twin.Now)) || o.twinInBackoff ||
		o.headers.KeepTwinTime {
		return true, nil
	}
	if o.guard.Snapshot && !o.guard.ConflictLocks {
		return false, nil
	}
	r, err := recordOf(o.Editor().Hold(ctx, o.twin.Seq, false))
	if r == nil || !r.live() {
		return false, err
	}
	due := o.due(r.Now)
	switch {
	case !r.dueAfter(due):
		return true, nil
	case r.Fence != o.twin.Fence: // the twin has run since the search, and may have failed
		return false, nil
	}
	r.AvailableAt = laterOf(r.Now, due)
	return true, r.save(ctx, o.Editor())
}
