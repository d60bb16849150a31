package jobs

import (
	"cmp"
	"context"
	"slices"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
)

// resolveTwins prepares the replay of a locked unique job, and reports whether the job may run. It
// gives the job its unique value, unless a twin with other work keeps the value.
func (r *record) resolveTwins(ctx context.Context, s jobstore.Statements) (bool, error) {
	holds, err := r.holdsKey(ctx, s)
	if err != nil {
		return false, err
	}
	if holds {
		return r.resumeKey(ctx, s.Editor())
	}

	e := s.Editor()
	others, err := standbys(ctx, e, r.Queue, r.meta.Unique, batchSize)
	if err != nil || slices.ContainsFunc(others, func(j *record) bool { return !j.shadow() }) {
		return false, err
	}
	return r.regainValue(ctx, e)
}

// regainValue makes a dead job the holder of its unique value. It returns false if a job that is
// not dead has the value.
func (r *record) regainValue(ctx context.Context, e jobstore.Editor) (bool, error) {
	holder, err := recordOf(e.Holder(ctx, r.meta.Unique))
	if err != nil || holder != nil && (holder.State.Unfinished() || holder.done()) {
		return false, err
	}
	if err := e.NoWait(ctx, r.meta.Unique); err != nil {
		return false, err
	}

	if holder != nil && holder.ID != r.ID { // a dead job of the same window
		holder, err = recordOf(e.Hold(ctx, holder.Seq, false))
		if holder == nil || cmp.Or(holder.Outcome, holder.State) != jobstore.Dead {
			return false, cmp.Or(err, jobstore.ErrBusy)
		}
		holder.Unique = uuid.Nil
		err = holder.save(ctx, e)
	}
	r.Unique = r.meta.Unique
	return true, err
}

// resumeKey is resolveTwins for a job that holds its key, and so must either run or yield. The
// twins that wait behind the job become standbys. A runner then judges them as if the job had been
// alive when they were enqueued, so the work is done in the job's place, and only once.
func (r *record) resumeKey(ctx context.Context, e jobstore.Editor) (mayRun bool, _ error) {
	twins, err := r.holdTwins(ctx, e)
	if err != nil {
		return false, err
	}
	if err := e.NoWait(ctx, r.meta.Unique); err != nil {
		return false, err
	}

	var followers []*record
	for _, twin := range twins {
		follows := twin.waiting() && twin.live() && twin.sharesKey(r) && twin.Seq > r.Seq
		takesOver := follows && twin.meta.Replace && r.replaceable()
		if follows && !takesOver && !twin.meta.Request { // a request's job cannot be merged
			followers = append(followers, twin)
			continue
		}

		if !takesOver {
			if takesOver, err = newRule(e).covers(ctx, twin, r); err != nil {
				return false, err
			}
		}
		if takesOver {
			return false, r.yieldTo(ctx, e, twin)
		}
	}

	for _, twin := range followers {
		twin.demote()
		if err := twin.save(ctx, e); err != nil {
			return false, err
		}
	}
	_, err = r.regainValue(ctx, e)
	return true, err
}

// holdTwins locks and returns the other jobs with the unique value, except for standbys. It returns
// jobstore.ErrBusy if one of them is locked.
func (r *record) holdTwins(ctx context.Context, e jobstore.Editor) (twins []*record, _ error) {
	holder, err := recordOf(e.Holder(ctx, r.meta.Unique))
	if err != nil {
		return nil, err
	}
	found, err := tracked(ctx, e, r.meta.Unique)
	if err := unlessTrackingDenied(err); err != nil {
		return nil, err
	}
	isHolder := func(j *record) bool { return j.Seq == holder.Seq }
	if holder != nil && !slices.ContainsFunc(found, isHolder) {
		found = append(found, holder)
	}

	for _, j := range found {
		if j.Seq == r.Seq || j.standby() {
			continue
		}
		twin, err := recordOf(e.Hold(ctx, j.Seq, false))
		if twin == nil {
			return nil, cmp.Or(err, jobstore.ErrBusy)
		}
		twins = append(twins, twin)
	}
	return twins, nil
}
