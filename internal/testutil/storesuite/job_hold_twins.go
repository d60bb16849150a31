package storesuite

import (
	"cmp"
	"context"
	"time"

	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func (w *jobWorld) wantNoReplay(ref jobs.Ref) {
	w.Helper()
	n, err := jobs.OperatorOf(w.store).Replay(w.ctx, ref.ID)
	w.want("Replay", []any{n, err}, []any{0, nil})
}

// In these cases, the dead job has the number 1, and its twins have the numbers from 10.
var jobHoldTwins = jobTests{
	"TwinThatFollowsDirectlyTakesOverForGood": func(w *jobWorld) {
		for _, kind := range syncKinds {
			dead := w.kill(syncJob(kind, 1))
			w.enqueue(syncJob(kind, 10))
			w.enqueue(keyedJob(2))
			w.wantRuns(10, 2)
			w.wantCancelled(dead, true)
			w.wantNoReplay(dead)
		}
	},
	"DelayedTwinTakesOverOnlyOnceItIsDue": func(w *jobWorld) {
		for _, kind := range []string{"syncpending", "syncunfinished"} {
			dead := w.kill(syncJob(kind, 1))
			w.enqueue(syncJob(kind, 10), jobs.After(time.Hour))
			w.enqueue(keyedJob(2))
			w.wantRuns()
			w.wantCancelled(dead, false)

			jobstest.MakeDue(w.T, w.store)
			w.wantRuns(10, 2)
			w.wantCancelled(dead, true)
		}
	},
	"ReplayOfAnEarlierTwinDoesNotCancelTheDeadJob": func(w *jobWorld) {
		for _, kind := range []string{"syncpending", "syncunfinished"} {
			earlier := w.enqueue(syncJob(kind, 10))
			w.change(jobs.Operator.Cancel, earlier)
			w.enqueue(keyedJob(2)) // it may undo the work of the earlier twin
			w.wantRuns(2)
			dead := w.kill(syncJob(kind, 1))

			w.change(jobs.Operator.Replay, earlier)
			w.wantRuns(10)
			w.wantCancelled(dead, false)
			w.change(jobs.Operator.Replay, dead)
			w.wantRuns(1)
		}
	},
	"TwinThatWaitedForTheLastAttemptTakesOver": func(w *jobWorld) {
		dead, g := w.enqueue(syncJob("syncpending", 1)), w.gate()
		w.start(w.store, jobs.Config{},
			longJobs(func(ctx context.Context, job *jobs.Attempt, a jobArgs) error {
				if a.N == 1 {
					g.Pass()
					return outbox.Permanent(errJob)
				}
				return w.complete(ctx, job, a)
			}, "syncpending"))
		g.Await(1)
		twin := w.enqueue(syncJob("syncpending", 10), jobs.Retain(time.Hour))
		w.awaitState(twin, jobs.StateBlocked)

		g.Open()
		w.awaitState(twin, jobs.StateDone)
		w.wantCancelled(dead, true)
	},
	"TwinTakesOverOnceTheJobBetweenIsCancelled": func(w *jobWorld) {
		for _, kind := range syncKinds {
			w.kill(syncJob(kind, 1))
			between := w.enqueue(keyedJob(2))
			w.enqueue(syncJob(kind, 10))
			w.wantRuns()
			w.change(jobs.Operator.Cancel, between)
			w.wantRuns(10)
		}
	},
	"TwinOfAnotherKeyTakesOverWhenItStartsOrAtAReplay": func(w *jobWorld) {
		for _, kind := range syncKinds {
			for _, note := range []string{"starts", "replayed"} {
				dead := w.kill(jobArgs{Kind: kind, Key: "a", N: 1, Note: note})
				w.enqueue(keyedJob(2))
				w.wantRuns()
				twin := jobArgs{Kind: kind, Key: "b", N: 10, Note: note}
				if note == "replayed" {
					w.enqueue(twin, jobs.After(time.Hour))
					w.wantRuns()
					w.wantNoReplay(dead)
					w.wantRuns(2)
					jobstest.MakeDue(w.T, w.store)
					w.wantRuns(10)
				} else {
					w.enqueue(twin)
					w.wantRuns(10, 2)
				}
				w.wantCancelled(dead, true)
			}
		}
	},
	"TwinOfAnotherTenantIsNoTwin": func(w *jobWorld) {
		dead := w.kill(syncJob("synctenant", 1), jobs.WithHeader("tenant", "acme"))
		w.enqueue(syncJob("synctenant", 10), jobs.WithHeader("tenant", "zenith"))
		w.wantRuns(10)
		w.wantCancelled(dead, false)

		w.enqueue(syncJob("synctenant", 11), jobs.WithHeader("tenant", "acme"))
		w.wantRuns(11)
		w.wantCancelled(dead, true)
	},
	"ReplayRunsBeforeTheJobsThatItsTwinsFollow": func(w *jobWorld) {
		// As at an enqueue, a job of another name may undo the work, except within a period.
		for kind, want := range map[string][]int64{
			"syncpending":    {1, 2, 10, 3, 11},
			"syncunfinished": {1, 2, 10, 3, 11},
			"syncperiod":     {1, 2, 3},
		} {
			dead := w.kill(syncJob(kind, 1))
			for n := range int64(2) {
				w.enqueue(keyedJob(2 + n))
				w.enqueue(syncJob(kind, 10+n))
				w.wantRuns()
			}
			w.change(jobs.Operator.Replay, dead)
			w.wantRuns(want...)
		}
	},
	"ReplayDoesNotRepeatWorkThatIsUniqueWhileUnfinished": func(w *jobWorld) {
		dead := w.kill(syncJob("syncunfinished", 1))
		w.enqueue(jobArgs{Kind: "syncunfinished", Key: "a", N: 2, Note: "another charge"})
		w.enqueue(syncJob("syncunfinished", 10))
		w.enqueue(keyedJob(3))
		w.enqueue(syncJob("syncunfinished", 11))
		w.wantRuns()
		w.change(jobs.Operator.Replay, dead)
		w.wantRuns(1, 2, 3, 11)
	},
	"ReplayMergesATwinThatNoRunnerHasSeen": func(w *jobWorld) {
		for _, kind := range syncKinds {
			dead := w.kill(syncJob(kind, 1))
			w.enqueue(syncJob(kind, 10))
			w.change(jobs.Operator.Replay, dead)
			w.wantRuns(1)
		}
	},
	"DeadJobOfARequestWaitsForItsReplay": func(w *jobWorld) {
		dead := w.kill(syncJob("syncunfinished", 1), jobs.ForRequest())
		w.enqueue(syncJob("syncunfinished", 10))
		w.wantRuns()
		w.change(jobs.Operator.Replay, dead)
		w.wantRuns(1)
	},
	"ReplayYieldsToATwinThatFinishesARequest": func(w *jobWorld) {
		dead := w.kill(syncJob("syncunfinished", 1), jobs.ForRequest())
		w.enqueue(syncJob("syncunfinished", 10), jobs.ForRequest())
		w.wantNoReplay(dead)
		w.wantRuns(10)
		w.wantCancelled(dead, true)
	},
	"SuccessorDoesNotTakeOverFromItsDeadParent": func(w *jobWorld) {
		dead := w.enqueue(syncJob("syncunfinished", 1))
		w.drain(longJobs(func(ctx context.Context, job *jobs.Attempt, _ jobArgs) error {
			return outbox.Permanent(cmp.Or(job.Checkpoint(ctx, "1", func(tx any) error {
				_, err := jobs.Enqueue(ctx, w.store, tx, syncJob("syncunfinished", 10))
				return err
			}), errJob))
		}, "syncunfinished"), jobs.Stats{Dead: 1})
		w.wantRuns()
		w.change(jobs.Operator.Replay, dead)
		w.wantRuns(1, 10)
	},
}
