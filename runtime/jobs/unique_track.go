package jobs

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// tracker maintains the table job_tracked for a runner. See "Tracked jobs" in doc.go.
type tracker struct {
	off   atomic.Bool  // the store cannot use the table; each pruning checks again
	added atomic.Int64 // the jobs that were recorded since the last pruning

	// Only upkeep uses these.
	pruneAfter           int64 // the seq at which an unfinished pruning continues
	nextPrune, nextAdopt time.Time
}

// track records jobs in the transaction of s.
func (t *tracker) track(
	ctx context.Context, s jobstore.Statements, seqs []int64, postponed bool,
) error {
	if len(seqs) == 0 || t.off.Load() {
		return nil
	}
	t.added.Add(int64(len(seqs)))
	return t.unlessDenied(s.Editor().Track(ctx, seqs, postponed))
}

// unlessDenied turns tracking off if err shows a lack of rights. It then returns err only if the
// transaction has been aborted.
func (t *tracker) unlessDenied(err error) error {
	if !cannotTrack(err) {
		return err
	}
	t.off.Store(true)
	if deniedAndAborted(err) {
		return err
	}
	return nil
}

// cannotTrack reports whether err shows that the role lacks the rights on job_tracked. Jobs
// still run then.
func cannotTrack(err error) bool {
	if handlertx.IsDenied(err) {
		warnOfDeniedTracking()
		return true
	}
	return false
}

var warnOfDeniedTracking = sync.OnceFunc(func() {
	slog.Warn("jobs: ByUnique can miss jobs that have started, and long snoozes are not " +
		"reported; grant the same rights on job_tracked as on job")
})

var errTrackingDenied = errors.New("jobs: ByUnique could miss a job that has started; grant " +
	"SELECT on job_tracked")

// readTracked is mustReadTracked, but finds nothing if the role has no rights on the table.
func readTracked[P, R any](
	ctx context.Context, e jobstore.Editor, read func(context.Context, P) (R, error), params P,
) (R, error) {
	result, err := mustReadTracked(ctx, e, read, params)
	return result, unlessTrackingDenied(err)
}

func unlessTrackingDenied(err error) error {
	if err == errTrackingDenied {
		warnOfDeniedTracking()
		return nil
	}
	return err
}

// mustReadTracked calls one of e's methods that read job_tracked. If the role has no rights on the
// table, it returns errTrackingDenied, and leaves the transaction usable.
func mustReadTracked[P, R any](
	ctx context.Context, e jobstore.Editor, read func(context.Context, P) (R, error), params P,
) (none R, _ error) {
	allowed, err := e.MayReadTracked(ctx)
	if err != nil {
		return none, err
	}
	if !allowed {
		return none, errTrackingDenied
	}
	result, err := read(ctx, params)
	if handlertx.IsDenied(err) && !deniedAndAborted(err) {
		return none, errTrackingDenied
	}
	return result, err
}

// readNote returns the last note about a job.
func readNote(ctx context.Context, e jobstore.Editor, seq int64) (jobstore.Note, error) {
	return readTracked(ctx, e, e.Note, seq)
}

// saveNote records the attempt's job with a note, if the store can.
func (a *Attempt) saveNote(ctx context.Context, s jobstore.Statements, n jobstore.Note) error {
	t := &a.k.r.tracker
	if err := t.track(ctx, s, []int64{a.job.Seq}, false); err != nil || t.off.Load() {
		return err
	}
	n.Fence = a.job.Fence
	return s.Editor().SaveNote(ctx, a.job.Seq, n, 0)
}

// tracked returns the jobs that were recorded with a unique value, and are unfinished or may hold
// their keys. It can return errTrackingDenied.
func tracked(ctx context.Context, e jobstore.Editor, value outbox.ID) (all []*record, _ error) {
	rows, err := mustReadTracked(ctx, e, e.Tracked, value)
	for _, row := range rows {
		// Another job can have the seq if the job table has been truncated.
		if r, _ := recordOf(row, nil); r.meta.Unique == value {
			all = append(all, r)
		}
	}
	return all, err
}

// releasesAtStart reports whether the route's jobs release their unique value when they start.
func releasesAtStart(r Route) bool { return r.Type.Unique == whilePending }

// claimPlain is Statements.Claim, and also tracks the jobs that release their value.
func (q *queue) claimPlain(
	ctx context.Context, c jobstore.Claim,
) (claimed []jobstore.Claimed, err error) {
	if q.r.tracker.off.Load() || !slices.ContainsFunc(q.Routes, releasesAtStart) {
		return q.r.db.Claim(ctx, c)
	}
	err = q.r.db.Transact(ctx, c.Lease/3, func(s jobstore.Statements) (err error) {
		if claimed, err = s.Claim(ctx, c); err != nil {
			return err
		}
		return q.trackStarted(ctx, s, claimed)
	})
	return claimed, err
}

func (q *queue) trackStarted(
	ctx context.Context, s jobstore.Statements, claimed []jobstore.Claimed,
) error {
	var seqs []int64
	for _, j := range claimed {
		if releasesAtStart(q.routes[j.Type]) {
			seqs = append(seqs, j.Seq)
		}
	}
	return q.r.tracker.track(ctx, s, seqs, false)
}

// postponed returns the jobs that the round makes ready after a snooze or an error. A shutdown
// makes jobs ready without a delay, and does not count.
func (r *round) postponed() (seqs []int64) {
	for v, attempts := range r.groups {
		if v.move.To != jobstore.Ready || v.outcome == outcomeReleased && v.move.Delay == 0 {
			continue
		}
		for _, a := range attempts {
			seqs = append(seqs, a.job.Seq)
		}
	}
	return seqs
}

// untrack deletes the records of dead jobs that are being replayed, so that their earlier failures
// do not count towards the time for which they have been postponed.
func (t *tracker) untrack(ctx context.Context, e jobstore.Editor, seqs ...int64) error {
	if t.off.Load() {
		return nil
	}
	return t.unlessDenied(e.Untrack(ctx, seqs))
}

// pruneTracked deletes a batch of the records of ended jobs, and reports whether there may be more.
// It starts once a minute, or sooner if the runner has recorded many jobs.
func (r *Runner) pruneTracked(ctx context.Context) (more bool, err error) {
	t, e := &r.tracker, r.db.Editor()
	if t.pruneAfter == 0 && t.added.Load() < batchSize && time.Now().Before(t.nextPrune) {
		return false, nil
	}
	t.added.Store(0)
	t.nextPrune = time.Now().Add(time.Minute)
	err = r.call(ctx, func(ctx context.Context) error {
		seqs, err := e.EndedTracked(ctx, t.pruneAfter, batchSize)
		t.pruneAfter = 0
		if len(seqs) == 0 {
			return err
		}
		if len(seqs) == batchSize {
			t.pruneAfter = seqs[batchSize-1]
		}
		return e.Untrack(ctx, seqs)
	})
	off := cannotTrack(err)
	t.off.Store(off)
	if off {
		return false, nil
	}
	return t.pruneAfter > 0, err
}

// adoptUntracked records the jobs that released their value, or died holding their key, under a
// runner that does not track such jobs. The search reads whole queues, so it gets at most a
// thousandth of the runner's time.
func (r *Runner) adoptUntracked(ctx context.Context) (err error) {
	t, began := &r.tracker, time.Now()
	if t.off.Load() || began.Before(t.nextAdopt) {
		return nil
	}
	mayRelease := func(r Route) bool {
		return releasesAtStart(r) || r.Type.Unique != "" && r.Type.Keyed
	}
	for _, q := range r.queues {
		if slices.ContainsFunc(q.Routes, mayRelease) {
			err = errors.Join(err, r.call(ctx, q.adoptUntracked))
		}
	}
	t.nextAdopt = time.Now().Add(max(time.Minute, 1000*time.Since(began)))
	return err
}

func (q *queue) adoptUntracked(ctx context.Context) error {
	all, err := q.r.db.Editor().Untracked(ctx, q.Name)
	for seqs := range slices.Chunk(all, batchSize) {
		if err := q.r.db.Transact(ctx, q.r.config.Lease/3, func(s jobstore.Statements) error {
			return q.r.tracker.track(ctx, s, seqs, false)
		}); err != nil {
			return err
		}
	}
	return err
}
