package storesuite

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func (w *jobWorld) cancelIn(tx any, target jobs.Target, waiting int) {
	w.Helper()
	m, err := jobs.CancelTx(w.ctx, w.store, tx, target)
	w.want("CancelTx", []any{m, err}, []any{jobs.Matched{Waiting: waiting}, nil})
}

func (w *jobWorld) replaceIn(tx any, a jobArgs) {
	w.Helper()
	ref, err := jobs.ReplaceTx(w.ctx, w.store, tx, jobs.ByUnique(a), a)
	w.want("ReplaceTx", []any{ref.Duplicate, err}, []any{false, nil})
}

// writeOnDead adds a hook that stores the job's number, and fails the given number of times.
func (w *jobWorld) writeOnDead(q jobs.Queue, failures int64) jobs.Queue {
	var calls atomic.Int64
	return jobs.OnDead(q, func(ctx context.Context, tx any, _ jobs.Info, a jobArgs, _ error) error {
		err := w.write(ctx, tx, a)
		if calls.Add(1) <= failures {
			panic("the hook failed")
		}
		return err
	})
}

var jobChanges = jobTests{
	"CancelTxTakesEffectOnlyIfItCommits": func(w *jobWorld) {
		a := jobArgs{Kind: "grant", Key: "a", N: 1}
		w.enqueueMany(2, a)
		kept, gone := w.enqueue(keyedJob(2)), w.enqueue(keyedJob(3))
		w.rollBack(func(tx any) { w.cancelIn(tx, jobs.ByID(kept.ID), 1) })
		w.commit(func(tx any) {
			w.cancelIn(tx, jobs.ByUnique(a), 1)
			w.cancelIn(tx, jobs.ByUnique(a), 0)
			w.cancelIn(tx, jobs.ByID(gone.ID), 1)
			w.cancelIn(tx, jobs.ByID(w.enqueueIn(tx, a).ID), 1)
			_, err := jobs.CancelTx(w.ctx, w.store, tx, jobs.ByUnique(jobArgs{}))
			w.want("refuses a job that is not unique", err != nil, true)
		})
		w.wantOrder([]int64{2}, "grant", "keyed")
	},
	"RescheduleAndRunNowKeepKeyOrder": func(w *jobWorld) {
		first, second := w.enqueue(keyedJob(1)), w.enqueue(keyedJob(2), jobs.After(time.Hour))
		w.commit(func(tx any) {
			_, err := jobs.RescheduleTx(w.ctx, w.store, tx, jobs.ByID(first.ID),
				jobs.After(time.Hour))
			w.must(err)
		})
		w.change(jobs.Operator.RunNow, second)
		w.wantOrder(nil, "keyed")
		eventually.True(w.T, "the blocked job's wait to count", func() bool {
			backlog, err := jobs.OperatorOf(w.store).Count(w.ctx, 0)
			return err == nil && backlog[0].Oldest > 0
		})
		w.change(jobs.Operator.RunNow, first)
		w.wantOrder([]int64{1, 2}, "keyed")
	},
	"ReplaceTxRunsTheLastCommittedArguments": func(w *jobWorld) {
		for _, kind := range []string{"pending", "unfinished", "period"} {
			for n := range int64(3) {
				w.commit(func(tx any) { w.replaceIn(tx, jobArgs{Kind: kind, N: n}) })
			}
			w.rollBack(func(tx any) { w.replaceIn(tx, jobArgs{Kind: kind, N: 3}) })
			w.wantOrder([]int64{2}, kind)
		}
	},
	"ReplayKeepsAFutureDueTime": func(w *jobWorld) {
		ref := w.enqueue(jobArgs{}, jobs.After(time.Hour))
		due := w.find(ref).At
		w.change(jobs.Operator.Cancel, ref)
		w.change(jobs.Operator.Replay, ref)
		w.want("due time", w.find(ref).At, due)
	},
	"FailedDeathHookIsRetriedWithoutTheHandler": func(w *jobWorld) {
		ref := w.enqueue(keyedJob(1))
		r, stop := w.start(w.store, jobs.Config{}, w.writeOnDead(txJobs(failJob, "keyed"), 1<<30))
		eventually.True(w.T, "retries of the hook", func() bool { return r.Stats().Retried > 1 })
		stop()
		w.wantJob(ref, jobs.StateReady, 1)
		jobstest.MakeDue(w.T, w.store)
		w.drain(w.writeOnDead(txJobs(w.write, "keyed"), 0), jobs.Stats{Dead: 1})
		w.want("error", w.find(ref).Error, outbox.Permanent(errJob))
		w.wantEffects(1)
	},
	"DeathHookRunsAfterCrashesAndCancelButNotCancelTx": func(w *jobWorld) {
		w.enqueue(jobArgs{Kind: "twice", N: 1})
		for _, priority := range []int{3, 1} {
			w.abandon(priority)
			w.endLeases()
			w.wantOrder(nil)
		}
		w.change(jobs.Operator.Cancel, w.enqueue(keyedJob(2)))
		w.commit(func(tx any) { w.cancelIn(tx, jobs.ByID(w.enqueueIn(tx, keyedJob(3)).ID), 1) })
		q := w.writeOnDead(txJobs(failJob, "twice", "keyed"), 2)
		q.DeadRetention = time.Millisecond
		w.start(w.store, jobs.Config{}, q)
		w.start(w.replica(), jobs.Config{}, q)
		w.awaitEmpty()
		w.wantEffects(1, 2)
	},
	"DeathHookSkipsARunningJobAfterCancelTx": func(w *jobWorld) {
		early, late := w.enqueue(jobArgs{N: 1}), w.enqueue(jobArgs{N: 2})
		withdraw := func(ref jobs.Ref) {
			w.want("CancelTx", w.Transact(w.ctx, func(tx any) error {
				_, err := jobs.CancelTx(w.ctx, w.store, tx, jobs.ByID(ref.ID))
				return err
			}), nil)
		}
		overlaps := !parts.Of(w.store).Jobs.SingleWriter()
		q := longJobs(func(ctx context.Context, _ *jobs.Attempt, a jobArgs) error {
			if a.N == 1 {
				withdraw(early)
			} else if !overlaps {
				withdraw(late)
			}
			return failJob(ctx, nil, a)
		})
		hook := func(ctx context.Context, tx any, _ jobs.Info, a jobArgs, _ error) error {
			if w.want("the hook's job", a.N, 2); overlaps {
				withdraw(late)
			}
			return w.write(ctx, tx, a)
		}
		w.start(w.store, jobs.Config{Lease: time.Hour}, jobs.OnDead(q, hook))
		w.awaitState(early, jobs.StateDead)
		w.awaitState(late, jobs.StateDead)
		w.wantEffects()
	},
	"JobOfARequestIsNotReplaced": func(w *jobWorld) {
		a, next := jobArgs{Kind: "unfinished", N: 1}, jobArgs{Kind: "unfinished", N: 2}
		ref := w.enqueue(a, jobs.ForRequest())
		w.commit(func(tx any) {
			for _, target := range []jobs.Target{jobs.ByID(ref.ID), jobs.ByUnique(a)} {
				_, err := jobs.ReplaceTx(w.ctx, w.store, tx, target, next)
				w.want("is an EventError", errors.As(err, new(*outbox.EventError)), true)
			}
			got, err := jobs.ReplaceTx(w.ctx, w.store, tx, jobs.Target{}, next)
			w.want("its twin", []any{got, err}, []any{jobs.Ref{ID: ref.ID, Duplicate: true}, nil})
		})
		w.wantOrder([]int64{1}, a.Kind)
	},
	"DeadJobsStayForTheirRetention": func(w *jobWorld) {
		ref, q := w.enqueue(jobArgs{}), txJobs(failJob)
		q.DeadRetention = time.Hour
		w.drain(q, jobs.Stats{Dead: 1})
		w.wantJob(ref, jobs.StateDead, 1)
	},
	"MiddlewareSeesHeadersAndSharesTheTransaction": func(w *jobWorld) {
		w.enqueue(jobArgs{N: 1}, jobs.WithHeader("tenant", `é"`))
		w.enqueue(jobArgs{N: 2})
		type next = func(context.Context) error
		w.drain(txJobs(w.write).Use(func(ctx context.Context, job *jobs.Call, next next) error {
			if err := next(ctx); job.Header("tenant") == `é"` {
				return err
			}
			return outbox.Permanent(errJob)
		}, func(ctx context.Context, job *jobs.Call, next next) error {
			return cmp.Or(w.write(ctx, job.Tx, jobArgs{N: -job.Args.(jobArgs).N}), next(ctx))
		}), jobs.Stats{Done: 1, Dead: 1})
		w.wantEffects(-1, 1)
	},
	"PriorityOfAnEnqueueSurvivesASnooze": func(w *jobWorld) {
		for n, priority := range []string{"low", "normal", "high"} {
			w.enqueue(jobArgs{N: int64(n)}, jobs.WithPriority(priority))
		}
		snooze := func(context.Context, any, jobArgs) error { return jobs.Snooze(time.Hour) }
		w.drain(txJobs(snooze), jobs.Stats{Snoozed: 3})
		jobstest.MakeDue(w.T, w.store)
		w.wantOrder([]int64{2, 1, 0})
	},
	"EnqueueManyKeepsOrderAndUniqueness": func(w *jobWorld) {
		unique := jobArgs{Kind: "grant", Key: "a", N: 3}
		all := []jobArgs{keyedJob(1), keyedJob(2), unique, unique, keyedJob(4), keyedJob(5)}
		w.commit(func(tx any) {
			_, err := jobs.EnqueueMany(w.ctx, w.store, tx, append(all, jobArgs{Kind: "keyed"}))
			w.want("is an EventError", errors.As(err, new(*outbox.EventError)), true)
			refs, err := jobs.EnqueueMany(w.ctx, w.store, tx, all, jobs.After(time.Hour))
			w.must(err)
			w.want("the duplicate", refs[3], jobs.Ref{ID: refs[2].ID, Duplicate: true})
		})
		w.wantOrder(nil, "keyed", "grant")
		jobstest.MakeDue(w.T, w.store)
		w.wantOrder([]int64{1, 2, 3, 4, 5}, "keyed", "grant")
	},
	"RateHoldsAcrossRunners": func(w *jobWorld) {
		w.enqueueMany(10, jobArgs{})
		q := txJobs(w.write)
		q.Rate = jobs.Rate{Jobs: 2, Per: time.Hour}
		for range 2 {
			r, err := jobs.NewRunner(w.replica(), jobs.Config{}, q)
			w.must(err)
			_, err = r.RunOnce(w.ctx)
			w.must(err)
		}
		w.wantEffects(0)
		q.Rate = jobs.Rate{Jobs: 100, Per: time.Second}
		w.start(w.store, jobs.Config{}, q)
		w.awaitEmpty()
	},
	"JobsRestartTogetherAfterOneCrash": func(w *jobWorld) {
		w.enqueueMany(6, jobArgs{})
		_, err := parts.Of(w.store).Jobs.Claim(w.ctx,
			jobstore.Claim{Queue: "q", Priority: 3, Types: []string{"job@1"}, Limit: 6})
		w.must(err)
		g := w.gate()
		w.start(w.store, jobs.Config{Lease: time.Hour}, longJobs(w.completeAfter(g)))
		g.Await(6)
		g.Open()
		w.awaitEmpty()
	},
	"InvalidOptionsAreRefused": func(w *jobWorld) {
		long := string(slices.Repeat([]byte("x"), outbox.MaxHeaderBytes))
		w.commit(func(tx any) {
			for _, opt := range []jobs.Option{
				jobs.WithPriority("urgent"), jobs.WithHeader("a", "\xff"),
				jobs.WithHeader("a", long),
			} {
				_, err := jobs.Enqueue(w.ctx, w.store, tx, jobArgs{}, opt)
				w.want("is an EventError", errors.As(err, new(*outbox.EventError)), true)
			}
		})
	},
}
