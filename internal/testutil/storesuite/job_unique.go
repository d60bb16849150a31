package storesuite

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func failJob(context.Context, any, jobArgs) error { return outbox.Permanent(errJob) }

func (w *jobWorld) enqueueIn(tx any, a jobs.Args, opts ...jobs.Option) jobs.Ref {
	w.Helper()
	ref, err := jobs.Enqueue(w.ctx, w.store, tx, a, opts...)
	w.want("Enqueue", err, nil)
	return ref
}

func (w *jobWorld) commit(f func(tx any)) {
	w.Helper()
	w.must(w.Transact(w.ctx, func(tx any) error { f(tx); return nil }))
}

func (w *jobWorld) rollBack(f func(tx any)) {
	w.Helper()
	w.want("Transact", w.Transact(w.ctx, func(tx any) error { f(tx); return errJob }), errJob)
}

var jobUniqueness = jobTests{
	"DuplicatesAreNeitherListedNorRun": func(w *jobWorld) {
		for _, kind := range []string{"pending", "grant", "unfinished"} {
			a := jobArgs{Kind: kind, Key: "a"}
			var want jobs.Ref
			w.commit(func(tx any) {
				want = jobs.Ref{ID: w.enqueueIn(tx, a).ID, Duplicate: true}
				w.want("in one transaction", w.enqueueIn(tx, a), want)
			})
			w.want("in another", w.enqueue(a), want)
			jobstest.RequireEnqueued(w.T, w.store, nil, a)
			w.wantOrder([]int64{0}, kind)
		}
		w.awaitEmpty()
	},
	"UniqueJobCanEnqueueItsSuccessor": func(w *jobWorld) {
		w.enqueue(jobArgs{Kind: "unfinished", N: 1})
		w.drain(txJobs(func(ctx context.Context, tx any, a jobArgs) error {
			err := w.write(ctx, tx, a)
			if a.N++; err == nil && a.N <= 3 {
				_, err = jobs.EnqueueMany(ctx, w.store, tx, []jobArgs{a, a})
			}
			return err
		}, "unfinished"), jobs.Stats{Done: 3})
		w.wantEffects(1, 2, 3)
	},
	"ReplacementFollowsACancelledRunningJob": func(w *jobWorld) {
		old, g := w.enqueue(jobArgs{Kind: "unfinished", N: 1}), w.gate()
		w.start(w.store, jobs.Config{},
			longJobs(func(ctx context.Context, job *jobs.Attempt, a jobArgs) error {
				if g.Pass(); a.N == 1 {
					return errJob
				}
				return w.complete(ctx, job, a)
			}, "unfinished"))
		g.Await(1)
		w.change(jobs.Operator.Cancel, old)
		next := w.enqueue(jobArgs{Kind: "unfinished", N: 2}, jobs.Retain(time.Hour))
		w.wantOrder(nil, "unfinished")
		g.Open()
		w.awaitState(next, jobs.StateDone)
		w.wantEffects(2)
	},
	"NoDuplicateAcrossAnotherJobOfTheKey": func(w *jobWorld) {
		for n, kind := range []string{"grant", "revoke", "grant", "grant", "revoke", "grant"} {
			ref := w.enqueue(jobArgs{Kind: kind, Key: "user", N: int64(n)})
			w.want("duplicate", ref.Duplicate, n == 3)
		}
		w.wantOrder([]int64{0, 1, 2, 4, 5}, "grant", "revoke")
	},
	"OtherChargeOfAnAccountDoesNotRepeatACapture": func(w *jobWorld) {
		for _, charge := range []int64{1, 2, 1} {
			w.enqueue(jobArgs{Kind: "capture", Key: "account", N: charge})
		}
		w.wantOrder([]int64{1, 2}, "capture")
	},
	"WindowFollowsTheDueTime": func(w *jobWorld) {
		now := w.now()
		for i, days := range []int{1, 2, 2} {
			ref := w.enqueue(jobArgs{Kind: "daily"}, jobs.At(now.AddDate(0, 0, 2*days)))
			w.want("duplicate", ref.Duplicate, i == 2)
		}
	},
	"IDOfAnotherTypeIsAnError": func(w *jobWorld) {
		id := jobs.WithID(w.enqueue(jobArgs{}).ID)
		w.commit(func(tx any) {
			_, err := jobs.Enqueue(w.ctx, w.store, tx, jobArgs{Kind: "high"}, id)
			w.want("is an EventError", errors.As(err, new(*outbox.EventError)), true)
			w.want("another version", w.enqueueIn(tx, jobArgs{Kind: "v2"}, id).Duplicate, true)
		})
	},
	"ReplayKeepsOneJobPerValue": func(w *jobWorld) {
		for _, kind := range []string{"pending", "unfinished", "period"} {
			var dead []outbox.ID
			for range 2 {
				dead = append(dead, w.enqueue(jobArgs{Kind: kind}).ID)
				w.drain(txJobs(failJob, kind), jobs.Stats{Dead: 1})
			}
			n, err := jobs.OperatorOf(w.store).Replay(w.ctx, dead...)
			w.want(kind+" replayed", []any{n, err}, []any{1, nil})
			w.want(kind, w.enqueue(jobArgs{Kind: kind}), jobs.Ref{ID: dead[0], Duplicate: true})
			w.wantOrder([]int64{0}, kind)
		}
	},
}

var jobUniqueOverlap = jobTests{
	"PendingJobRunsAgainForAnOpenDuplicate": func(w *jobWorld) {
		w.enqueue(jobArgs{Kind: "pending", N: 1})
		w.whileEnqueueing(jobArgs{Kind: "pending", N: 2},
			func() { w.wantOrder([]int64{1}, "pending") })
		w.wantOrder([]int64{2}, "pending")
	},
	"OpenDuplicateDoesNotDelayItsJob": func(w *jobWorld) {
		a := jobArgs{Kind: "unfinished"}
		ref := w.enqueue(a)
		w.whileEnqueueing(a, func() { w.wantOrder([]int64{0}, a.Kind) }, jobs.Retain(time.Hour))
		w.wantOrder(nil, a.Kind)
		w.wantJob(ref, jobs.StateDone, 1)
	},
	"TwinsInOppositeOrderCommitAndRunOnce": func(w *jobWorld) {
		for _, kind := range []string{"pending", "unfinished", "period"} {
			a, b := jobArgs{Kind: kind, Key: "a", N: 1}, jobArgs{Kind: kind, Key: "b", N: 2}
			var first, merged jobs.Ref
			w.commit(func(one any) {
				w.commit(func(two any) {
					first = w.enqueueIn(one, a)
					w.enqueueIn(two, b)
					w.enqueueIn(one, b)
					merged = w.enqueueIn(two, a, jobs.Retain(time.Hour))
				})
			})
			w.wantOrder([]int64{1, 2}, kind)
			w.want("the merged job's twin", w.find(merged).ID, first.ID)
		}
	},
	"JobRunsIfItsTwinRollsBack": func(w *jobWorld) {
		w.rollBack(func(tx any) {
			w.enqueueIn(tx, jobArgs{Kind: "unfinished", N: 1})
			w.enqueue(jobArgs{Kind: "unfinished", N: 2})
			w.enqueue(jobArgs{N: 3})
			w.wantOrder([]int64{3}, "unfinished")
		})
		w.wantOrder([]int64{2}, "unfinished")
	},
	"OldSnapshotNeitherDropsNorMissesAJob": func(w *jobWorld) {
		a := jobArgs{Kind: "unfinished"}
		w.enqueue(a)
		w.commit(func(tx any) {
			w.startSnapshot(tx)
			w.wantOrder([]int64{0}, a.Kind)
			w.want("duplicate of a finished job", w.enqueueIn(tx, a).Duplicate, false)
			w.cancelIn(tx, jobs.ByID(w.enqueue(jobArgs{N: 1}).ID), 1)
		})
		w.wantOrder([]int64{0}, a.Kind)
	},
	"FullPoolDropsNoJobAfterAnotherOfItsKey": func(w *jobWorld) {
		a := jobArgs{Kind: "revoke", Key: "user"}
		w.enqueue(a)
		w.commit(func(tx any) {
			w.startSnapshot(tx)
			w.enqueue(jobArgs{Kind: "grant", Key: "user", N: 1})
			defer w.fill()()
			a.N = 2
			w.want("duplicate", w.enqueueIn(tx, a).Duplicate, false)
		})
		w.wantOrder([]int64{0, 1, 2}, "grant", "revoke")
	},
	"FullPoolDropsNoJobForACancelledTwin": func(w *jobWorld) {
		kinds := []string{"pending", "unfinished", "period"}
		var twins []jobs.Ref
		for _, kind := range kinds {
			twins = append(twins, w.enqueue(jobArgs{Kind: kind}))
		}
		w.commit(func(tx any) {
			w.must(w.Exec(w.ctx, tx, "SELECT count(*) FROM job_effect"))
			for _, twin := range twins {
				w.change(jobs.Operator.Cancel, twin)
			}
			defer w.fill()()
			for _, kind := range kinds {
				w.want(kind, w.enqueueIn(tx, jobArgs{Kind: kind, N: 1}).Duplicate, false)
			}
		})
		w.wantOrder([]int64{1, 1, 1}, kinds...)
	},
	"FullPoolCancelsANewerJobAndLocksNoOther": func(w *jobWorld) {
		job := func(key string, n int64) jobArgs {
			return jobArgs{Kind: "unfinished", Key: key, N: n}
		}
		w.commit(func(one any) {
			w.must(w.Exec(w.ctx, one, "SELECT count(*) FROM job_effect"))
			newer := jobArgs{Kind: "period"}
			w.enqueue(newer)
			defer w.fill()()
			w.cancelIn(one, jobs.ByUnique(job("absent", 0)), 0)
			w.replaceIn(one, job("a", 1))
			w.commit(func(two any) {
				w.replaceIn(two, job("b", 2))
				w.replaceIn(two, job("a", 3))
				for key := range 8 {
					w.enqueueIn(two, job(fmt.Sprint(key), 4), jobs.After(time.Hour))
				}
			})
			w.cancelIn(one, jobs.ByUnique(newer), 1)
		})
		w.drain(txJobs(w.write, "unfinished", "period"), jobs.Stats{Done: 2})
		w.wantEffects(2, 3)
	},
	"LockedSuccessorIsReleasedLater": func(w *jobWorld) {
		first, second := w.enqueue(keyedJob(1), jobs.After(time.Hour)), w.enqueue(keyedJob(2))
		w.wantOrder(nil, "keyed")
		w.rollBack(func(tx any) {
			w.cancelIn(tx, jobs.ByID(second.ID), 1)
			w.change(jobs.Operator.Cancel, first)
			w.wantOrder(nil, "keyed")
		})
		w.wantOrder([]int64{2}, "keyed")
	},
	"LaterOfTwoConcurrentReplacementsWins": func(w *jobWorld) {
		w.commit(func(one any) {
			w.replaceIn(one, jobArgs{Kind: "unfinished", N: 1})
			w.commit(func(two any) { w.replaceIn(two, jobArgs{Kind: "unfinished", N: 2}) })
		})
		w.wantOrder([]int64{2}, "unfinished")
	},
}

// startSnapshot reads the jobs in tx, which starts its snapshot if its level has one.
func (w *jobWorld) startSnapshot(tx any) {
	w.Helper()
	s, err := parts.Of(w.store).Jobs.In(w.ctx, tx)
	w.must(err)
	_, err = s.List(w.ctx, jobstore.Page{Limit: 1})
	w.must(err)
}
