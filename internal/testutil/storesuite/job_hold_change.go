package storesuite

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// syncJob returns a unique job of the key a. The jobs of one kind are twins.
func syncJob(kind string, n int64) jobArgs { return jobArgs{Kind: kind, Key: "a", N: n, Note: "x"} }

// kill enqueues a job with the number 1, and lets it die.
func (w *jobWorld) kill(a jobArgs, opts ...jobs.Option) jobs.Ref {
	w.Helper()
	ref := w.enqueue(a, opts...)
	w.drain(w.refusingFirst(), jobs.Stats{Dead: 1})
	return ref
}

// wantRuns is wantOrder for all the kinds that can hold a key.
func (w *jobWorld) wantRuns(want ...int64) {
	w.Helper()
	w.wantOrder(want, heldKinds...)
}

func (w *jobWorld) wantCancelled(ref jobs.Ref, want bool) {
	w.Helper()
	s := w.find(ref)
	w.want("state and cancellation", []any{s.State, s.Cancelled}, []any{jobs.StateDead, want})
}

func (w *jobWorld) replace(target jobs.Target, a jobArgs, opts ...jobs.Option) {
	w.Helper()
	w.commit(func(tx any) {
		_, err := jobs.ReplaceTx(w.ctx, w.store, tx, target, a, opts...)
		w.must(err)
	})
}

var jobHoldChanges = jobTests{
	"CancelTxReleasesAHeldKeyIfItCommits": func(w *jobWorld) {
		dead := w.holdKey()
		failure := w.find(dead).Error
		w.rollBack(func(tx any) { w.cancelIn(tx, jobs.ByID(dead.ID), 1) })
		w.wantRuns()

		w.commit(func(tx any) {
			w.cancelIn(tx, jobs.ByID(dead.ID), 1)
			w.cancelIn(tx, jobs.ByID(dead.ID), 0)
		})
		w.drain(w.writeOnDead(w.refusingFirst(), 0), jobs.Stats{Done: 2})
		w.wantEffects(2, 3, 9) // without that of a death handler
		w.wantCancelled(dead, true)
		w.want("error", w.find(dead).Error, failure)
		w.wantHolds(0)
	},
	"CancelReleasesAHeldKey": func(w *jobWorld) {
		w.change(jobs.Operator.Cancel, w.holdKey())
		w.wantRuns(2, 3)
	},
	"ReplacementOfADeadJobRunsAtTheEndOfItsKey": func(w *jobWorld) {
		dead := w.holdKey()
		w.replace(jobs.ByID(dead.ID), keyedJob(4))
		w.wantRuns(2, 3, 4)
		w.wantCancelled(dead, true)
	},
	"RescheduleTxLeavesADeadJob": func(w *jobWorld) {
		dead := w.holdKey()
		w.commit(func(tx any) {
			m, err := jobs.RescheduleTx(w.ctx, w.store, tx, jobs.ByID(dead.ID), jobs.After(0))
			w.want("RescheduleTx", []any{m, err}, []any{jobs.Matched{}, nil})
		})
		w.wantRuns()
	},
	"DeadJobThatHoldsNothingIsNotCancelled": func(w *jobWorld) {
		parked := w.kill(jobArgs{Kind: "parking", Key: "b", N: 1})
		compensated := w.enqueue(syncJob("syncpending", 1))
		w.drain(w.writeOnDead(w.refusingFirst(), 0), jobs.Stats{Dead: 1})

		w.commit(func(tx any) { w.cancelIn(tx, jobs.ByUnique(syncJob("syncpending", 0)), 0) })
		for _, ref := range []jobs.Ref{parked, compensated} {
			w.commit(func(tx any) { w.cancelIn(tx, jobs.ByID(ref.ID), 0) })
			w.replace(jobs.ByID(ref.ID), keyedJob(2))
			n, err := jobs.OperatorOf(w.store).Cancel(w.ctx, ref.ID)
			w.want("Cancel", []any{n, err}, []any{0, nil})
			w.wantCancelled(ref, false)
		}
	},
	"ByUniqueSelectsADeadJobThatHoldsItsKey": func(w *jobWorld) {
		for _, kind := range syncKinds {
			withoutKey := jobs.ByUnique(jobArgs{Kind: kind, Note: "x"})
			w.kill(syncJob(kind, 1))
			w.enqueue(keyedJob(2))
			w.wantRuns()
			w.commit(func(tx any) {
				w.cancelIn(tx, jobs.ByUnique(jobArgs{Kind: kind, Key: "a", Note: "y"}), 0)
				w.cancelIn(tx, withoutKey, 1)
			})
			w.wantRuns(2)

			// A replacement also cancels a twin that its target does not select.
			for n, target := range []jobs.Target{withoutKey, {}} {
				a := jobArgs{Kind: kind, Key: "a", N: 1, Note: []string{"x", "z"}[n]}
				dead := w.kill(a)
				w.enqueue(keyedJob(3))
				a.N = 4
				w.replace(target, a)
				w.wantRuns(3, 4)
				w.wantCancelled(dead, true)
			}
		}
	},
	"ByUniqueSelectsAJobThatDiedUnderAnOlderRelease": func(w *jobWorld) {
		for _, kind := range syncKinds {
			seq := w.find(w.kill(syncJob(kind, 1))).Seq
			w.must(parts.Of(w.store).Jobs.Editor().Untrack(w.ctx, []int64{seq}))
			w.wantRuns() // a runner records the job again
			w.commit(func(tx any) { w.cancelIn(tx, jobs.ByUnique(syncJob(kind, 0)), 1) })
		}
	},
	"ChangeOfADeadJobReleasesOnlyItsTenantsKey": func(w *jobWorld) {
		acme, zenith := jobs.WithHeader("tenant", "acme"), jobs.WithHeader("tenant", "zenith")
		for n, tenant := range []jobs.Option{acme, zenith} {
			w.kill(syncJob("synctenant", 1), tenant)
			w.enqueue(jobArgs{Kind: "synctenant", Key: "a", N: int64(2 + n)}, tenant)
		}
		w.replace(jobs.ByUnique(syncJob("synctenant", 0), zenith), syncJob("synctenant", 4))
		w.wantRuns(3, 4)
		w.commit(func(tx any) { w.cancelIn(tx, jobs.ByUnique(syncJob("synctenant", 0), acme), 1) })
		w.wantRuns(2)
	},
	"DeadJobOfARequestIsCancelledButNotReplaced": func(w *jobWorld) {
		dead := w.kill(keyedJob(1), jobs.ForRequest())
		w.enqueue(keyedJob(2))
		w.commit(func(tx any) {
			_, err := jobs.ReplaceTx(w.ctx, w.store, tx, jobs.ByID(dead.ID), keyedJob(3))
			w.want("is an EventError", errors.As(err, new(*outbox.EventError)), true)
			w.cancelIn(tx, jobs.ByID(dead.ID), 1)
		})
		w.wantRuns(2)
		w.want("the request has an answer", len(w.find(dead).Failure) > 0, true)
	},
}

var jobHoldOverlap = jobTests{
	"CancelTxSeesADeathThatFollowsItsFirstRead": func(w *jobWorld) {
		dead := w.enqueue(keyedJob(1))
		w.enqueue(keyedJob(2))
		w.commit(func(tx any) {
			w.must(w.Exec(w.ctx, tx, "SELECT count(*) FROM job_effect")) // MySQL takes a snapshot
			w.drain(w.refusingFirst(), jobs.Stats{Dead: 1})
			w.cancelIn(tx, jobs.ByID(dead.ID), 1)
		})
		w.wantRuns(2)
	},
	"LockedJobDelaysOnlyItsOwnKeyAfterADiscard": func(w *jobWorld) {
		const keys = 1010 // more than one page of holds
		var all []jobArgs
		for n := range 2 * keys {
			all = append(all, jobArgs{Kind: "keyed", Key: fmt.Sprint(n % keys)})
		}
		var ids []outbox.ID
		w.commit(func(tx any) {
			refs, err := jobs.EnqueueMany(w.ctx, w.store, tx, all)
			w.must(err)
			for _, ref := range refs {
				ids = append(ids, ref.ID)
			}
		})
		q := longJobs(func(context.Context, *jobs.Attempt, jobArgs) error {
			return outbox.Permanent(errJob)
		}, "keyed")
		q.Workers = keys
		w.drain(q, jobs.Stats{Dead: keys})

		w.rollBack(func(tx any) {
			next := jobs.ByID(ids[keys])
			_, err := jobs.RescheduleTx(w.ctx, w.store, tx, next, jobs.After(time.Hour))
			w.must(err)
			_, err = jobs.OperatorOf(w.store).Discard(w.ctx, ids[:keys]...)
			w.must(err)
		})
		backlog, err := jobs.OperatorOf(w.store).Count(w.ctx, 0)
		w.must(err)
		w.want("blocked jobs", backlog[0].Blocked, 1)
		w.drain(q, jobs.Stats{Dead: keys})
	},
}
