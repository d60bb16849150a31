package jobs

import (
	"context"
	"fmt"
	"slices"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// selection is a resolved Target: the job with an id, or else the jobs with a unique value.
type selection struct {
	id, value outbox.ID
	self      outbox.ID // the job whose handler is the caller
	queue     string
	replaced  bool // by a twin, for which a runner cancels any job that the caller has missed
	released  bool // only the jobs that have released the value

	tenant map[string]string // the header that is part of the value, if any
}

func (c caller) resolve(ctx context.Context, t Target) (selection, error) {
	if t.args == nil {
		return selection{id: t.id}, nil
	}
	d, err := optionsOf(ctx, t.opts).withContextHeaders(t.args.OutboxJob())
	if err != nil {
		return selection{}, err
	}
	if d.spec.Type.Unique == "" {
		return selection{}, fmt.Errorf("jobs: %s is not unique; select it with ByID", d.spec.Type)
	}
	err = d.setUnique(ctx, c)
	s := selection{value: d.job.Unique, queue: d.spec.Type.Queue}
	if name := d.spec.Type.Scope.Header; d.headers.Values[name] != "" {
		s.tenant = map[string]string{name: d.headers.Values[name]}
	}
	return s, err
}

// holdLive locks the selected jobs and returns the live ones.
func (c caller) holdLive(ctx context.Context, s selection) ([]*record, error) {
	held, err := c.holdOthers(ctx, s)
	return slices.DeleteFunc(held, (*record).hasEnded), err
}

// holdCancellable locks the selected jobs, and returns those that can be cancelled.
func (c caller) holdCancellable(ctx context.Context, s selection) ([]*record, error) {
	held, err := c.holdOthers(ctx, s)
	if err != nil {
		return nil, err
	}
	return c.cancellable(ctx, held)
}

// cancellable returns those of some locked jobs that are live, or are dead and hold their keys.
func (c caller) cancellable(ctx context.Context, held []*record) (found []*record, _ error) {
	for _, r := range held {
		holds, err := c.findsHold(ctx, r)
		if err != nil {
			return nil, err
		}
		if holds || !r.hasEnded() {
			found = append(found, r)
		}
	}
	return found, nil
}

// holdOthers locks and returns the selected jobs, except for that of the calling handler.
func (c caller) holdOthers(ctx context.Context, s selection) ([]*record, error) {
	if s.id == uuid.Nil && s.value == uuid.Nil {
		return nil, nil
	}
	s.self = optionsOf(ctx, nil).parent
	held, err := c.hold(ctx, s)
	return slices.DeleteFunc(held, func(r *record) bool { return r.ID == s.self }), err
}

// hasEnded reports whether it is too late to change the job. A job whose death handler is running
// can be cancelled until that handler commits.
func (r *record) hasEnded() bool {
	running := r.State == jobstore.Running && !r.Cancel
	return !r.live() && !running
}

// hold locks the selected jobs.
func (c caller) hold(ctx context.Context, s selection) (held []*record, _ error) {
	e := c.Editor()
	guard, err := e.Guard(ctx, 0)
	if err != nil {
		return nil, err
	}
	var seqs []int64
	var stale bool
	locked := map[int64]bool{}
	for again := true; again; {
		seqs, stale, err = c.search(ctx, s, guard)
		if err != nil {
			return nil, err
		}
		again = false
		for _, seq := range slices.DeleteFunc(slices.Clone(seqs),
			func(seq int64) bool { return locked[seq] }) {
			r, err := recordOf(e.Hold(ctx, seq, true))
			switch {
			case err != nil:
				return nil, err
			case r != nil:
				held = append(held, r)
			case guard.Snapshot && !guard.ConflictLocks:
				return nil, errNewerJob
			}
			locked[seq] = true
			// Since the search, ReplaceTx may have cancelled the job and enqueued a twin.
			again = again || s.id == uuid.Nil && !s.replaced && (r == nil || r.Cancel)
		}
	}
	// A stale search has succeeded only for an id.
	if !stale || len(seqs) > 0 || !guard.ConflictLocks {
		return held, nil
	}
	return c.holdNewer(ctx, s)
}

// search returns the sorted seqs of the selected jobs, and whether it saw only the caller's
// snapshot, which may lack newer jobs.
func (c caller) search(
	ctx context.Context, s selection, guard jobstore.Guard,
) (seqs []int64, stale bool, err error) {
	seqs, err = lookUp(ctx, c.Editor(), s)
	if err != nil {
		return nil, false, err
	}
	var latest []int64
	if guard.Snapshot {
		latest, err = c.lookUpLatest(ctx, s)
	}
	stale = err != nil
	// An id selects one job, which the caller may have found already, or can find by locking it.
	certain := s.id != uuid.Nil && (len(seqs) > 0 || s.id == s.self || guard.ConflictLocks)
	if stale && !certain {
		return nil, false, refuseStale(ctx, err)
	}
	return slices.Compact(slices.Sorted(slices.Values(append(latest, seqs...)))), stale, nil
}

// lookUp returns the seqs of the selected jobs. It leaves out the calling handler's own job,
// because a lock on that job would stop the renewal of the handler's lease.
func lookUp(ctx context.Context, e jobstore.Editor, s selection) (seqs []int64, err error) {
	if s.id != uuid.Nil {
		r, err := recordOf(e.Inspect(ctx, s.id))
		if r != nil && r.meta.Into != uuid.Nil {
			r, err = recordOf(e.Inspect(ctx, r.meta.Into))
		}
		if r == nil || r.ID == s.self {
			return nil, err
		}
		return []int64{r.Seq}, nil
	}
	// A standby may become the holder and then release the value, so the reads follow that order.
	if !s.released {
		if seqs, err = standbysAndHolder(ctx, e, s); err != nil {
			return nil, err
		}
	}
	twins, err := tracked(ctx, e, s.value)
	if s.replaced || s.released { // a replacement has its effect even if it misses a twin
		err = unlessTrackingDenied(err)
	}
	for _, r := range twins {
		if r.ID != s.self {
			seqs = append(seqs, r.Seq)
		}
	}
	return seqs, err
}

// standbysAndHolder returns the seqs of a value's holder, and of the standbys that may yet run.
func standbysAndHolder(ctx context.Context, e jobstore.Editor, s selection) ([]int64, error) {
	others, err := standbys(ctx, e, s.queue, s.value, batchSize)
	if err != nil {
		return nil, err
	}
	var seqs []int64
	runs := map[outbox.ID]bool{} // by twin: whether its shadows are jobs in their own right
	for _, r := range others {
		if _, known := runs[r.meta.Into]; r.shadow() && !known {
			twin, err := recordOf(e.Inspect(ctx, r.meta.Into))
			if err != nil {
				return nil, err
			}
			runs[r.meta.Into] = twin == nil ||
				!twin.Cancel && twin.Unique == uuid.Nil && !twin.standby()
		}
		if !r.shadow() || runs[r.meta.Into] {
			seqs = append(seqs, r.Seq)
		}
	}
	holder, err := e.Holder(ctx, s.value)
	if holder != nil && holder.ID != s.self {
		seqs = append(seqs, holder.Seq)
	}
	return seqs, err
}
