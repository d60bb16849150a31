package jobs

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/replication"
)

// spell records a time in which the database was unreachable, or refused writes. Leases cannot be
// renewed during such a spell, so an expired lease is then no sign of a crash.
type spell struct {
	current atomic.Bool
	ended   atomic.Pointer[time.Time]
}

func (s *spell) begin() { s.current.Store(true) }

func (s *spell) end() {
	if s.current.Load() {
		now := time.Now()
		s.ended.Store(&now)
		s.current.Store(false)
	}
}

// isWithin reports whether the spell is current, or ended at most d ago.
func (s *spell) isWithin(d time.Duration) bool {
	if s.current.Load() {
		return true
	}
	ended := s.ended.Load()
	return ended != nil && time.Since(*ended) <= d
}

// leaveReadOnly replaces the store's connections, so that new ones can find the primary.
func (r *Runner) leaveReadOnly(ctx context.Context) {
	r.readOnly.begin()
	_, _ = r.store.Reset(ctx, eventstore.ResetParams{}) // the caller reports the refused write
}

// check returns an error if the runner cannot use the database.
func (r *Runner) check(ctx context.Context) error {
	if err := r.db.Check(ctx); err != nil {
		return err
	}
	r.readOnly.end()
	return cmp.Or(r.barrier().Refresh(ctx), r.checkSequence(ctx))
}

func (r *Runner) barrier() *replication.Barrier {
	return r.store.Barrier
}

// promptCommit is the duration up to which a commit is taken to have waited undisturbed.
const promptCommit = 10 * time.Millisecond

// confirmClaim makes sure that a synchronous standby has the claimed jobs. A claim is a write, so
// its commit has normally waited for the standby. But if an operator cancels that wait, the commit
// succeeds too.
func (r *Runner) confirmClaim(ctx context.Context, took time.Duration) error {
	if took <= promptCommit || !r.barrier().WasSynchronous() {
		return nil
	}
	return r.barrier().Wait(ctx)
}

// unansweredClaim is a claim that has failed, but may have committed or may yet commit.
type unansweredClaim struct {
	fence     int64
	announced int64 // Runner.announced at the time of the failure
}

func (q *queue) noteUnanswered(fence int64) {
	const maxUnanswered = 1000
	q.unanswered = append(q.unanswered, unansweredClaim{fence, q.r.announced.Load()})
	q.unanswered = q.unanswered[max(0, len(q.unanswered)-maxUnanswered):]
}

// releaseUnanswered undoes failed claims that did commit, so that their jobs lose no attempt.
//
// A commit that waits for a replica can become visible much later, but not after a later commit
// has. The queue therefore keeps looking until the runner has announced itself twice, because the
// first announcement may have begun before the claim.
func (q *queue) releaseUnanswered(ctx context.Context) error {
	announced := q.r.announced.Load()
	running, err := q.r.db.Due(ctx,
		jobstore.Scan{
			Queue: q.Name, State: jobstore.Running, Ahead: anyTime, Limit: 100 * batchSize,
		})
	if err != nil {
		return err
	}

	// A job's fence is its seq plus the random number of the claim that took it.
	running = slices.DeleteFunc(running, func(j jobstore.Ref) bool {
		tookJob := func(c unansweredClaim) bool { return c.fence == j.Fence-j.Seq }
		return !slices.ContainsFunc(q.unanswered, tookJob)
	})
	moved, err := move(ctx, q.r.db, running,
		jobstore.Move{From: jobstore.Running, To: jobstore.Ready, Refund: true})
	if err == nil && len(moved) == len(running) {
		q.unanswered = slices.DeleteFunc(q.unanswered,
			func(c unansweredClaim) bool { return announced >= c.announced+2 })
	}
	return err
}

// noteAnnouncement records the result of announce, which shows whether commits succeed.
func (r *Runner) noteAnnouncement(err error) {
	if err == nil {
		r.announced.Add(1)
	}
	if errors.Is(err, context.DeadlineExceeded) || handlertx.IsServerFault(err) {
		r.failingWrites.begin()
	} else {
		r.failingWrites.end()
	}
}

// mayExpire reports whether all runners have had time to release their jobs after a spell. A
// release costs no attempt, whereas an expiry does, and makes the job a suspect of crashes. After
// an outage, another runner's call may first have to time out, which takes half a lease.
func (r *Runner) mayExpire() bool {
	return !r.readOnly.isWithin(r.config.Lease/3) &&
		!r.failingWrites.isWithin(r.config.Lease/3) &&
		!r.outage.isWithin(r.config.Lease/3*2)
}
