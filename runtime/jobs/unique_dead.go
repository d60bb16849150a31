package jobs

import (
	"context"
	"maps"
	"slices"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// A dead job does not make a new job a duplicate, so a dead job that holds its key can have twins.
// It yields to a twin that does its work without changing the order of its key: it is cancelled,
// and the key continues. Otherwise it waits for a replay; see replay_twins.go.

// yieldToNextTwins releases those of the jobs' keys in which a dead job's twin is the next job. The
// caller holds the queue's lock.
func yieldToNextTwins(
	ctx context.Context, s jobstore.Statements, queue string, jobs []jobstore.Ref,
) error {
	var keys []string
	for _, j := range jobs {
		keys = append(keys, j.Key)
	}
	if len(keys) == 0 {
		return nil
	}
	slices.Sort(keys)
	seqs, err := s.UniqueHolders(ctx, queue, slices.Compact(keys))
	if err != nil {
		return err
	}

	e := s.Editor()
	return yieldAll(ctx, s, queue, seqs, func(dead *record) (*record, error) {
		next, err := e.Next(ctx, jobstore.KeyScan{
			Queue: queue, Key: dead.Key, KeyTenant: dead.KeyTenant, After: dead.Seq,
		})
		if next == 0 {
			return nil, err
		}
		twin, err := recordOf(e.Hold(ctx, next, false))
		if twin == nil || twin.State != jobstore.Blocked { // it is a standby, or is not due yet
			return nil, err
		}
		return twin, nil
	})
}

// yieldToStartedTwins releases the keys of the dead jobs whose twins have just started under other
// keys. The caller holds the queue's lock.
func (q *queue) yieldToStartedTwins(
	ctx context.Context, s jobstore.Statements, claimed []jobstore.Claimed,
) error {
	started := map[outbox.ID]outbox.ID{} // by unique value
	for _, j := range claimed {
		if j.Key != "" && q.routes[j.Type].Type.Unique != "" {
			started[decodeHeaders(j.Headers).Unique] = j.ID
		}
	}
	if len(started) == 0 || q.r.tracker.off.Load() {
		return nil
	}
	e := s.Editor()
	seqs, err := e.TrackedHolders(ctx, slices.Collect(maps.Keys(started)))
	if err != nil {
		return q.r.tracker.unlessDenied(err)
	}

	return yieldAll(ctx, s, q.Name, seqs, func(dead *record) (*record, error) {
		twin, err := recordOf(e.Inspect(ctx, started[dead.meta.Unique]))
		if twin == nil || twin.sharesKey(dead) { // an earlier job of the key, after its replay
			return nil, err
		}
		return twin, nil
	})
}

// yieldAll makes dead jobs yield to the jobs that candidateFor returns, if those do their work, and
// then releases the keys. It skips locked jobs, which a replay can still release.
func yieldAll(
	ctx context.Context, s jobstore.Statements, queue string, seqs []int64,
	candidateFor func(dead *record) (*record, error),
) error {
	var ended []jobstore.Ref
	for _, seq := range seqs {
		dead, err := recordOf(s.Editor().Hold(ctx, seq, false))
		if err != nil {
			return err
		}
		if dead == nil || dead.Queue != queue || !dead.mayHoldKey() {
			continue
		}

		twin, err := candidateFor(dead)
		if err != nil {
			return err
		}
		if twin == nil || !twin.mayTakeOver(dead) {
			continue
		}
		if err := dead.yieldTo(ctx, s.Editor(), twin); err != nil {
			return err
		}
		ended = append(ended, dead.Ref)
	}

	_, err := finishJobs(ctx, s, queue, ended)
	return err
}

// mayTakeOver reports whether the job is going to do the work of a dead job. Only a request's own
// job can answer that request.
func (r *record) mayTakeOver(dead *record) bool {
	isTwin := r.meta.Unique != uuid.Nil && r.meta.Unique == dead.meta.Unique
	return isTwin && r.live() && !r.isSuccessorOf(dead) && dead.replaceable()
}

// yieldTo cancels a locked job for good, because its twin does its work. No death handler runs,
// since it would undo that work.
func (r *record) yieldTo(ctx context.Context, e jobstore.Editor, twin *record) error {
	r.meta.Twin = twin.ID
	return r.cancel(ctx, e, true)
}
