package jobs

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// withQueueLock runs f while holding the queue's control row. Enqueuers and handlers never take
// this lock. A process that freezes loses it after idle.
func withQueueLock(
	ctx context.Context, db jobstore.DB, queue string, idle time.Duration,
	f func(jobstore.Statements) error,
) error {
	return db.Transact(ctx, idle, func(s jobstore.Statements) error {
		if _, err := s.Lock(ctx, queuePrefix+queue); err != nil {
			return err
		}
		return f(s)
	})
}

// claimInOrder claims for a queue with keys or a limit. It also reports whether it blocked jobs, in
// which case there may be others to claim behind them, and whether it ran out of room.
func (q *queue) claimInOrder(
	ctx context.Context, c jobstore.Claim,
) (claimed []jobstore.Claimed, blocked, full bool, err error) {
	l := &q.levels[c.Priority]
	keyless := func(r Route) bool { return !r.Type.Keyed }
	chosen := choice{cursors: l.cursors, hasKeyless: slices.ContainsFunc(q.Routes, keyless)}
	var seqs []int64
	err = withQueueLock(ctx, q.r.db, q.Name, c.Lease/3, func(s jobstore.Statements) (err error) {
		if err := q.finishOwn(ctx, s); err != nil {
			return err
		}
		if c.Limit, err = q.withinLimit(ctx, s, c.Limit); err != nil || c.Limit <= 0 {
			return err
		}
		return q.withinRate(ctx, s, c.Limit, func(n int) (_ int, err error) {
			if c.Limit = n; n == 0 {
				return 0, nil
			}
			chosen.s, chosen.claim = s, c
			var waiting []jobstore.Ref
			seqs, waiting, err = chosen.choose(ctx)
			blocked = len(waiting) > 0
			if err == nil && q.unique {
				err = yieldToNextTwins(ctx, s, q.Name, waiting)
			}
			if err != nil || len(seqs) == 0 {
				return 0, err
			}

			started, err := s.Start(ctx, c, seqs)
			if err != nil {
				return 0, err
			}
			claimed = started
			if err := q.trackStarted(ctx, s, claimed); err != nil {
				return 0, err
			}
			return len(claimed), q.yieldToStartedTwins(ctx, s, claimed)
		})
	})
	if err == nil {
		l.cursors = chosen.cursors
	} else {
		q.running = tally{}
	}
	if err == nil && len(claimed) < len(seqs) { // the store starts no job ahead of a copied one
		q.r.logError(ctx, q.r.checkSequence(ctx))
	}
	return claimed, blocked, len(claimed) >= c.Limit, err
}

// releaseHeads makes the next job of each job's key ready, if nothing else holds the key. It
// returns jobs without those whose key's next job is locked, which have to be tried again.
func releaseHeads(
	ctx context.Context, s jobstore.Statements, queue string, jobs []jobstore.Ref,
) ([]jobstore.Ref, error) {
	if len(jobs) == 0 {
		return nil, nil
	}
	heads, err := s.Heads(ctx, queue, jobs)
	if err != nil {
		return nil, err
	}
	moved, err := move(ctx, s, heads, jobstore.Move{From: jobstore.Blocked, To: jobstore.Ready})
	for _, locked := range without(heads, moved) {
		jobs = slices.DeleteFunc(jobs, func(j jobstore.Ref) bool { return j.Key == locked.Key })
	}
	return jobs, err
}

// endedJobs lists the keyed jobs whose attempts have ended in this runner since its last claim.
type endedJobs struct {
	mu  sync.Mutex
	ids []outbox.ID
}

func (e *endedJobs) add(ids ...outbox.ID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ids = append(e.ids, ids...)
}

func (e *endedJobs) waiting() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.ids) > 0
}

// take removes and returns one batch.
func (e *endedJobs) take() []outbox.ID {
	e.mu.Lock()
	defer e.mu.Unlock()
	batch := e.ids[:min(len(e.ids), batchSize)]
	e.ids = e.ids[len(batch):]
	return batch
}

// finishOwn finishes the jobs in q.ended, and leaves any others to upkeep. It reads them by id,
// because a search would also read every finished job that an old snapshot keeps.
func (q *queue) finishOwn(ctx context.Context, s jobstore.Statements) error {
	ids := q.ended.take()
	if len(ids) == 0 {
		return nil
	}
	found, err := s.Get(ctx, ids, false)
	if err != nil {
		return err
	}
	var ended []jobstore.Ref
	for _, j := range found {
		if j.State == jobstore.Ended && j.Queue == q.Name {
			ended = append(ended, j.Ref)
		}
	}
	_, err = finishJobs(ctx, s, q.Name, ended)
	return err
}

// endedIn selects a batch of a queue's ended jobs.
func endedIn(queue string) jobstore.Scan {
	return jobstore.Scan{Queue: queue, State: jobstore.Ended, Ahead: anyTime, Limit: batchSize}
}

// finishEnded searches for ended jobs and calls finishJobs.
func finishEnded(ctx context.Context, s jobstore.Statements, scan jobstore.Scan) (int, error) {
	ended, err := s.Due(ctx, scan)
	if err != nil {
		return 0, err
	}
	return finishJobs(ctx, s, scan.Queue, ended)
}

// finishJobs releases the successors of ended jobs, and gives the jobs their final state. The
// caller holds the queue's lock, so no claim can block a job behind one that has already gone.
func finishJobs(
	ctx context.Context, s jobstore.Statements, queue string, ended []jobstore.Ref,
) (n int, err error) {
	if ended, err = releaseHeads(ctx, s, queue, ended); err != nil {
		return 0, err
	}
	byOutcome := map[jobstore.State][]jobstore.Ref{}
	for _, j := range ended {
		byOutcome[j.Outcome] = append(byOutcome[j.Outcome], j)
	}
	for outcome, jobs := range byOutcome {
		moved, err := move(ctx, s, jobs, jobstore.Move{From: jobstore.Ended, To: outcome})
		if err != nil {
			return 0, err
		}
		n += len(moved)
	}

	// A death or a cancellation can leave a dead job directly before its twin.
	return n, yieldToNextTwins(ctx, s, queue, byOutcome[jobstore.Dead])
}

// ending returns the move that takes a job to StateDone or StateDead.
func ending(j jobstore.Ref, from, to jobstore.State) jobstore.Move {
	if j.Key != "" {
		return jobstore.Move{From: from, To: jobstore.Ended, Outcome: to}
	}
	return jobstore.Move{From: from, To: to}
}

// move is Statements.Move, except that it deletes done jobs that have no retention.
func move(
	ctx context.Context, s jobstore.Statements, jobs []jobstore.Ref, m jobstore.Move,
) (seqs []int64, err error) {
	if m.To == jobstore.Done && !m.Retained && len(jobs) > 0 {
		seqs, err = s.Delete(ctx, jobs, m.From)
		jobs = without(jobs, seqs)
	}
	if err != nil || len(jobs) == 0 {
		return seqs, err
	}
	moved, err := s.Move(ctx, jobs, m)
	return append(seqs, moved...), err
}

// without returns the jobs that are not in seqs, which it sorts.
func without(jobs []jobstore.Ref, seqs []int64) (rest []jobstore.Ref) {
	if len(seqs) == len(jobs) {
		return nil
	}
	slices.Sort(seqs)
	for _, j := range jobs {
		if _, found := slices.BinarySearch(seqs, j.Seq); !found {
			rest = append(rest, j)
		}
	}
	return rest
}
