package storesuite

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
)

// postpone runs the due jobs of a kind with a handler that returns cause. A retry waits for long.
func (w *jobWorld) postpone(kind string, cause error) {
	w.Helper()
	r, err := jobs.NewRunner(w.store, jobs.Config{MinRetryDelay: 10_000 * time.Hour},
		txJobs(func(context.Context, any, jobArgs) error { return cause }, kind))
	w.must(err)
	_, err = r.RunOnce(w.ctx)
	w.must(err)
}

// wantEventualOrder is wantOrder without delays and backoff.
func (w *jobWorld) wantEventualOrder(want []int64, kinds ...string) {
	w.Helper()
	jobstest.MakeDue(w.T, w.store)
	w.wantOrder(want, kinds...)
}

func (w *jobWorld) wantPostponed(want int64) {
	w.Helper()
	seq, _, err := parts.Of(w.store).Jobs.Editor().Postponed(w.ctx, "q")
	w.want("the first postponed job", []any{seq, err}, []any{want, nil})
}

var jobIdentity = jobTests{
	"ByUniqueFindsJobsThatFailedOrSnoozed": func(w *jobWorld) {
		a := jobArgs{Kind: "pending"}
		w.enqueue(jobArgs{Kind: a.Kind, Key: "other", N: 1})
		for _, cause := range []error{errJob, jobs.Snooze(time.Hour)} {
			w.want("duplicate", w.enqueue(a, jobs.WithHeader("unique", "x")).Duplicate, false)
			w.postpone(a.Kind, cause)
		}
		w.enqueue(a)
		w.commit(func(tx any) {
			m, err := jobs.RescheduleTx(w.ctx, w.store, tx, jobs.ByUnique(a), jobs.After(0))
			w.want("RescheduleTx", []any{m.Waiting, err}, []any{3, nil})
			w.cancelIn(tx, jobs.ByUnique(a), 3)
		})
		w.wantEventualOrder([]int64{1}, a.Kind)
	},
	"ReplacementCancelsAFailedTwinWhateverItsTarget": func(w *jobWorld) {
		next := jobArgs{Kind: "pending", N: 2}
		for _, target := range []jobs.Target{jobs.ByUnique(next), {}} {
			w.enqueue(jobArgs{Kind: next.Kind, N: 1})
			w.postpone(next.Kind, errJob)
			w.commit(func(tx any) {
				_, err := jobs.ReplaceTx(w.ctx, w.store, tx, target, next)
				w.must(err)
			})
			w.wantEventualOrder([]int64{2}, next.Kind)
		}
	},
	"ByUniqueFindsARunningJob": func(w *jobWorld) {
		for _, kind := range []string{"pending", "grant"} {
			w.enqueue(jobArgs{Kind: kind, Key: "a"})
			w.drain(longJobs(func(_ context.Context, _ *jobs.Attempt, a jobArgs) error {
				return w.Transact(w.ctx, func(tx any) error {
					m, err := jobs.CancelTx(w.ctx, w.store, tx, jobs.ByUnique(a))
					w.want(kind, m, jobs.Matched{Running: 1})
					return err
				})
			}, kind), jobs.Stats{Done: 1})
		}
		w.wantOrder(nil)
		left, err := parts.Of(w.store).Jobs.Editor().EndedTracked(w.ctx, 0, 9)
		w.want("records of ended jobs", []any{len(left), err}, []any{0, nil})
	},
	"ByUniqueFindsEveryTwinOfAKey": func(w *jobWorld) {
		for n, kind := range []string{"revoke", "grant", "revoke"} {
			w.enqueue(jobArgs{Kind: kind, Key: "a", N: int64(n)}, jobs.After(time.Hour))
		}
		w.wantOrder(nil, "grant", "revoke")
		w.commit(func(tx any) {
			w.cancelIn(tx, jobs.ByUnique(jobArgs{Kind: "revoke", Key: "a"}), 2)
		})
		w.wantEventualOrder([]int64{1}, "grant", "revoke")
	},
	"ByUniqueFindsAJobWhoseOlderRunnerCrashed": func(w *jobWorld) {
		a := jobArgs{Kind: "pending"}
		w.enqueue(a)
		_, err := parts.Of(w.store).Jobs.Claim(w.ctx,
			jobstore.Claim{Queue: "q", Priority: 3, Types: []string{"jobpending@1"}, Limit: 1})
		w.must(err)
		w.must(jobs.OperatorOf(w.store).PauseQueue(w.ctx, "q", true))
		w.wantOrder(nil, a.Kind)
		w.commit(func(tx any) { w.cancelIn(tx, jobs.ByUnique(a), 1) })
	},
	"JobIsPostponedFromItsFirstSnoozeUntilItEnds": func(w *jobWorld) {
		first, second := w.enqueue(jobArgs{}), w.enqueue(jobArgs{}, jobs.After(time.Hour))
		w.wantPostponed(0)
		for _, ref := range []jobs.Ref{second, first} {
			w.postpone("", jobs.Snooze(time.Hour))
			w.change(jobs.Operator.RunNow, ref)
		}
		w.postpone("", errJob)
		w.wantPostponed(w.find(first).Seq)
		w.change(jobs.Operator.Cancel, first)
		w.wantPostponed(w.find(second).Seq)
		w.change(jobs.Operator.Replay, first)
		w.wantPostponed(w.find(second).Seq)
	},
	"DuplicateBringsALaterTwinForward": func(w *jobWorld) {
		for _, kind := range []string{"pending", "unfinished", "period", "grant"} {
			a := jobArgs{Kind: kind, Key: "a"}
			twin := w.enqueue(a, jobs.After(2*time.Hour))
			due := w.find(twin).At
			w.rollBack(func(tx any) { w.enqueueIn(tx, a) })
			w.enqueue(a, jobs.After(3*time.Hour))
			w.want(kind+" is due", w.find(twin).At, due)
			w.want(kind, w.enqueue(a), jobs.Ref{ID: twin.ID, Duplicate: true})
			w.wantOrder([]int64{0}, kind)
		}
		jobstest.RequireEnqueued(w.T, w.store, nil)
	},
	"DuplicateSkipsNoBackoff": func(w *jobWorld) {
		a := jobArgs{Kind: "unfinished"}
		w.enqueue(a)
		w.postpone(a.Kind, errJob)
		w.want("duplicate", w.enqueue(a).Duplicate, true)
		w.wantOrder(nil, a.Kind)
	},
	"DuplicateBringsForwardATwinThatWasDelayedAfterAFailure": func(w *jobWorld) {
		for _, kind := range []string{"unfinished", "period"} {
			for _, delay := range []string{"snooze", "reschedule"} {
				a := jobArgs{Kind: kind, Key: delay}
				twin := w.enqueue(a)
				w.postpone(kind, errJob)
				if delay == "snooze" {
					w.change(jobs.Operator.RunNow, twin)
					w.postpone(kind, jobs.Snooze(time.Hour))
				} else {
					w.commit(func(tx any) {
						late := jobs.After(20_000 * time.Hour)
						_, err := jobs.RescheduleTx(w.ctx, w.store, tx, jobs.ByID(twin.ID), late)
						w.must(err)
					})
				}
				w.enqueue(a)
				w.wantOrder([]int64{0}, kind)
			}
		}
	},
	"PastDueTimeSelectsItsWindow": func(w *jobWorld) {
		now := w.now()
		for _, want := range [][]int64{{3, 2}, nil} {
			for _, days := range []int{3, 2, 2} {
				at := now.Add(time.Duration(-days) * 24 * time.Hour)
				w.enqueue(jobArgs{Kind: "daily", N: int64(days)}, jobs.At(at))
			}
			w.wantOrder(want, "daily")
		}
	},
	"RunnerMergesADuplicateBehindALongBacklog": func(w *jobWorld) {
		a := jobArgs{Kind: "capture", Key: "account"}
		w.enqueueMany(102, a)
		ref := w.enqueue(a, jobs.Retain(time.Hour))
		w.want("reported as a duplicate", ref.Duplicate, false)
		w.must(jobs.OperatorOf(w.store).PauseQueue(w.ctx, "q", true))
		w.wantOrder(nil, a.Kind)
		w.want("merged", w.find(ref).ID != ref.ID, true)
	},
	"CancelledAndDeadJobsHaveTheirOwnRetention": func(w *jobWorld) {
		for _, dead := range []time.Duration{0, time.Microsecond} {
			kept, gone, q := w.enqueue(jobArgs{}), w.enqueue(jobArgs{}), txJobs(failJob)
			w.change(jobs.Operator.Cancel, gone)
			q.DeadRetention, q.CancelledRetention = dead, time.Microsecond
			if dead > 0 {
				kept, gone, q.CancelledRetention = gone, kept, time.Hour
			}
			eventually.True(w.T, fmt.Sprint("a deletion with dead retention ", dead), func() bool {
				jobstest.Drain(w.T, w.store, q)
				_, err := jobs.Find(w.ctx, w.store, gone.ID)
				return errors.Is(err, jobs.ErrNotFound)
			})
			w.want("the other job", w.find(kept).State, jobs.StateDead)
		}
	},
}

var jobIdentityOverlap = jobTests{
	"MergeBringsALaterTwinForward": func(w *jobWorld) {
		a := jobArgs{Kind: "unfinished"}
		w.whileEnqueueing(a, func() { w.enqueue(a) }, jobs.After(time.Hour))
		w.wantOrder([]int64{0}, a.Kind)
		jobstest.RequireEnqueued(w.T, w.store, nil)
	},
	"ByUniqueFindsTheDuplicateOfAJobThatRanTooEarly": func(w *jobWorld) {
		a := jobArgs{Kind: "pending"}
		w.enqueue(a)
		w.whileEnqueueing(a, func() { w.wantOrder([]int64{0}, a.Kind) })
		w.commit(func(tx any) { w.cancelIn(tx, jobs.ByUnique(a), 1) })
		w.wantOrder(nil, a.Kind)
	},
	"DuplicateOfAJobThatRanTooEarlyBringsTheNextTwinForward": func(w *jobWorld) {
		a := jobArgs{Kind: "pending"}
		w.enqueue(a)
		w.whileEnqueueing(a, func() {
			w.wantOrder([]int64{0}, a.Kind)
			w.enqueue(a, jobs.After(time.Hour))
			w.wantOrder(nil, a.Kind)
		})
		w.wantOrder([]int64{0}, a.Kind)
	},
	"DuplicateOfAReplacedJobLeavesTheReplacementDelayed": func(w *jobWorld) {
		a := jobArgs{Kind: "pending"}
		w.enqueue(a)
		w.enqueue(a)
		w.commit(func(tx any) {
			_, err := jobs.ReplaceTx(w.ctx, w.store, tx, jobs.ByUnique(a), a, jobs.After(time.Hour))
			w.must(err)
		})
		w.wantOrder(nil, a.Kind)
	},
	"HandlerThatCancelsItsTwinsKeepsItsLeaseRenewable": func(w *jobWorld) {
		handler := func(ctx context.Context, job *jobs.Attempt, a jobArgs) error {
			own, err := jobs.Find(ctx, w.store, job.Info.ID)
			wantUnlocked := func(s jobstore.Statements) error {
				held, err := s.Editor().Hold(w.ctx, own.Seq, false)
				w.want("the handler's job is locked", held == nil, false)
				return err
			}
			return errors.Join(err, w.Transact(w.ctx, func(tx any) error {
				for _, target := range []jobs.Target{jobs.ByUnique(a), jobs.ByID(own.ID)} {
					if _, err := jobs.CancelTx(ctx, w.store, tx, target); err != nil {
						return err
					}
				}
				return parts.Of(w.store).Jobs.Transact(w.ctx, eventually.Patience, wantUnlocked)
			}))
		}
		for _, kind := range []string{"pending", "unfinished", "period"} {
			w.enqueue(jobArgs{Kind: kind})
			w.drain(longJobs(handler, kind), jobs.Stats{Done: 1})
		}
	},
	"TrackingWaitsForNoLockedJob": func(w *jobWorld) {
		ref := w.enqueue(jobArgs{})
		seq := w.find(ref).Seq
		w.rollBack(func(tx any) {
			w.cancelIn(tx, jobs.ByID(ref.ID), 1)
			w.want("Track", parts.Of(w.store).Jobs.Editor().Track(w.ctx, []int64{seq}, true), nil)
		})
		w.wantPostponed(seq)
	},
	"ReplacementCancelsAConcurrentTwinThatHasFailed": func(w *jobWorld) {
		w.commit(func(two any) {
			w.commit(func(one any) {
				w.enqueueIn(one, jobArgs{Kind: "pending", N: 1})
				w.replaceIn(two, jobArgs{Kind: "pending", N: 2})
			})
			w.postpone("pending", errJob)
		})
		w.wantEventualOrder([]int64{2}, "pending")
	},
}
