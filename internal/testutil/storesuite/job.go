package storesuite

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/tier"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// TestJobs checks a store's job tables with real runners. It calls open once per subtest.
func TestJobs(t *testing.T, open func(*testing.T) JobHarness) {
	for _, tests := range []jobTests{
		jobBasics, jobLeases, jobOrder, jobSchedules, jobSeeking, jobUniqueness, jobChanges,
		jobIdentity, jobDeaths, jobCrashes, jobHolds, jobPayloads, jobRounds, jobFences,
		jobHoldChanges, jobHoldTwins,
	} {
		tests.run(t, open)
	}
}

// TestJobsOverlap adds the checks for engines on which write transactions can overlap.
func TestJobsOverlap(t *testing.T, open func(*testing.T) JobHarness) {
	for _, tests := range []jobTests{
		jobOverlap, jobConnections, jobUniqueOverlap, jobIdentityOverlap, jobHoldOverlap,
	} {
		tests.run(t, open)
	}
}

type jobTests map[string]func(*jobWorld)

func (tests jobTests) run(t *testing.T, open func(*testing.T) JobHarness) {
	for name, test := range tests {
		tier.Run(t, name, func(t *testing.T) {
			t.Parallel()
			test(newJobWorld(t, open(t)))
		})
	}
}

var errJob = errors.New("the job failed")

type jobDeclined struct{ error }

func (jobDeclined) JobFailure() []byte { return []byte(`{"code":"declined"}`) }

var jobBasics = jobTests{
	"ErrorsHoldNoPersonalData": (*jobWorld).testCleanedErrors,
	"OnlyCommittedJobsRun": func(w *jobWorld) {
		w.rollBack(func(tx any) {
			w.enqueueIn(tx, jobArgs{N: 1})
			jobstest.RequireEnqueued(w.T, w.store, tx, jobArgs{N: 1})
		})
		ref := w.enqueue(jobArgs{N: 2})
		w.drain(txJobs(w.write), jobs.Stats{Done: 1})
		w.wantEffects(2)
		_, err := jobs.Find(w.ctx, w.store, ref.ID)
		w.want("Find", err, jobs.ErrNotFound)
	},
	"InvalidJobsLeaveTheTransactionUsable": func(w *jobWorld) {
		longest := strings.Repeat(`'"\é{,}`, outbox.MaxKeyBytes/8)
		w.must(w.Transact(w.ctx, func(tx any) error {
			for _, a := range []jobArgs{
				{Kind: "keyed"}, {Kind: "keyed", Key: "\x00"}, {Kind: "keyed", Key: longest + "x"},
				{Key: strings.Repeat("x", 1<<20)},
			} {
				_, err := jobs.Enqueue(w.ctx, w.store, tx, a)
				w.want("is an EventError", errors.As(err, new(*outbox.EventError)), true)
			}
			return w.write(w.ctx, tx, jobArgs{N: 9})
		}))
		w.enqueueMany(2, jobArgs{Kind: "keyed", Key: longest})
		w.drain(txJobs(w.write, "keyed"), jobs.Stats{Done: 2})
		w.wantEffects(0, 1, 9)
	},
	"FailureAfterAFailedCompleteIsRetried": func(w *jobWorld) {
		w.enqueue(jobArgs{N: 1})
		w.start(w.store, jobs.Config{},
			longJobs(func(ctx context.Context, job *jobs.Attempt, a jobArgs) error {
				err := job.Complete(ctx, func(tx any) (any, error) {
					if job.Info.Attempt == 1 {
						return nil, errJob
					}
					return nil, w.write(ctx, tx, a)
				})
				return errors.Join(jobDeclined{errJob}, err)
			}))
		w.awaitEmpty()
		w.wantEffects(1)
	},
	"FailuresRollBackAndEndAsDeadJobs": func(w *jobWorld) {
		w.start(w.store, jobs.Config{}, txJobs(func(ctx context.Context, tx any, a jobArgs) error {
			w.want("write", w.write(ctx, tx, a), nil)
			switch a.Key {
			case "panic":
				panic("secret")
			case "exit":
				runtime.Goexit()
			case "permanent":
				return outbox.Permanent(errJob)
			}
			return errors.New("not text: \x00\xff")
		}, "twice"))
		for how, attempts := range map[string]int{"": 2, "panic": 2, "exit": 2, "permanent": 1} {
			ref := w.enqueue(jobArgs{Kind: "twice", Key: how})
			w.awaitState(ref, jobs.StateDead)
			w.wantJob(ref, jobs.StateDead, attempts)
			w.want("error shows the panic", strings.Contains(w.find(ref).Error, "secret"), false)
		}
		w.wantEffects()
	},
	"HandlerThatEndsItsTransactionIsNotRepeated": func(w *jobWorld) {
		var committed []int64 // a store may refuse COMMIT
		for n, script := range []string{"COMMIT", "COMMIT BEGIN", "ROLLBACK", "ROLLBACK BEGIN"} {
			for _, result := range []error{nil, errJob} {
				w.enqueue(jobArgs{N: int64(n)})
				w.drain(txJobs(func(ctx context.Context, tx any, a jobArgs) error {
					w.want("write", w.write(ctx, tx, a), nil)
					for sql := range strings.FieldsSeq(script) {
						if w.Exec(ctx, tx, sql) == nil && sql == "COMMIT" {
							committed = append(committed, a.N)
						}
					}
					return result
				}), jobs.Stats{Dead: 1})
			}
		}
		w.wantEffects(committed...)
	},
	"DelaysCountFromTheCall": func(w *jobWorld) {
		var before time.Time
		var ref jobs.Ref
		w.commit(func(tx any) {
			w.must(w.write(w.ctx, tx, jobArgs{}))
			before = w.now()
			ref = w.enqueueIn(tx, jobArgs{}, jobs.After(time.Hour))
		})
		w.want("due early", w.find(ref).At.Before(before.Add(time.Hour)), false)
		w.enqueue(jobArgs{}, jobs.At(before.Add(time.Hour)))
		w.enqueue(jobArgs{}, jobs.At(before.Add(-time.Hour)))
		w.drain(txJobs(w.write), jobs.Stats{Done: 1})
		jobstest.MakeDue(w.T, w.store)
		w.drain(txJobs(w.write), jobs.Stats{Done: 2})
	},
	"CheckpointSurvivesASnooze": func(w *jobWorld) {
		ref := w.enqueue(jobArgs{N: 1})
		q := longJobs(func(ctx context.Context, job *jobs.Attempt, a jobArgs) error {
			if job.Info.Cursor == "half" {
				return w.complete(ctx, job, jobArgs{N: 2})
			}
			err := job.Checkpoint(ctx, "half", func(tx any) error { return w.write(ctx, tx, a) })
			w.want("Checkpoint", err, nil)
			return jobs.Snooze(time.Hour)
		})
		w.drain(q, jobs.Stats{Snoozed: 1})
		w.wantJob(ref, jobs.StateReady, 0)
		jobstest.MakeDue(w.T, w.store)
		w.drain(q, jobs.Stats{Done: 1})
		w.wantEffects(1, 2)
	},
	"CompleteDecidesTheOutcome": func(w *jobWorld) {
		w.enqueueMany(2, jobArgs{})
		w.drain(longJobs(func(ctx context.Context, job *jobs.Attempt, a jobArgs) error {
			if a.N == 1 {
				return errors.Join(w.complete(ctx, job, a), w.complete(ctx, job, a))
			}
			_ = job.Complete(ctx, func(any) (any, error) { return nil, outbox.Permanent(errJob) })
			return nil
		}), jobs.Stats{Done: 1, Dead: 1})
		w.wantEffects(1)
	},
	"ResultsLastForTheirRetention": func(w *jobWorld) {
		kept := w.enqueue(jobArgs{})
		again := w.enqueue(jobArgs{}, jobs.WithID(kept.ID), jobs.Retain(time.Hour))
		w.want("the same id", again, jobs.Ref{ID: kept.ID, Duplicate: true})
		brief := w.enqueue(jobArgs{}, jobs.Retain(time.Millisecond))
		w.start(w.store, jobs.Config{}, longJobs(w.complete))
		eventually.True(w.T, "deletion", func() bool {
			_, err := jobs.Find(w.ctx, w.store, brief.ID)
			return errors.Is(err, jobs.ErrNotFound)
		})
		s, err := jobs.Wait(w.ctx, w.store, kept.ID)
		w.must(err)
		w.want("result", string(s.Result), string(s.Args))
	},
	"DeclaredFailureCommits": func(w *jobWorld) {
		ref := w.enqueue(jobArgs{Kind: "keyed", Key: "a"}, jobs.Retain(time.Hour))
		w.drain(txJobs(func(ctx context.Context, tx any, a jobArgs) error {
			return errors.Join(w.write(ctx, tx, a), jobDeclined{errJob})
		}, "keyed"), jobs.Stats{Done: 1})
		w.want("failure", w.find(ref).Failure, jobDeclined{}.JobFailure())
		w.wantEffects(0)
	},
	"ReplicasClaimOnlyVersionsTheyKnow": func(w *jobWorld) {
		ref := w.enqueue(jobArgs{Kind: "v2"})
		w.enqueue(jobArgs{})
		w.drain(txJobs(w.write), jobs.Stats{Done: 1})
		w.wantJob(ref, jobs.StateReady, 0)
		w.drain(txJobs(w.write, "v2"), jobs.Stats{Done: 1})
	},
	"UniquenessEndsAsDeclared": func(w *jobWorld) {
		// Whether a second job is a duplicate while the first is waiting, running and done.
		for kind, want := range map[string][]bool{
			"pending": {true, false}, "unfinished": {true, true, false},
			"period": {true, true, true},
		} {
			a, g := jobArgs{Kind: kind, Key: strings.Repeat("long", 2000)}, w.gate()
			first := w.enqueue(a, jobs.Retain(time.Microsecond))
			duplicate := func() bool { return w.enqueue(a).ID == first.ID }
			got := []bool{duplicate()}
			_, stop := w.start(w.store, jobs.Config{DrainTimeout: time.Minute},
				longJobs(w.completeAfter(g), kind))
			g.Await(1)
			got = append(got, duplicate())
			g.Open()
			stop()
			w.want(kind, append(got, duplicate())[:len(want)], want)
			w.want("other fields", w.enqueue(jobArgs{Kind: kind}).Duplicate, false)
		}
		w.enqueue(jobArgs{Kind: "instant"})
		eventually.True(w.T, "a new period",
			func() bool { return !w.enqueue(jobArgs{Kind: "instant"}).Duplicate })
	},
	"RetryCoexistsWithANewerDuplicate": func(w *jobWorld) {
		w.enqueue(jobArgs{Kind: "pending", N: 1})
		g := w.gate()
		q := longJobs(func(ctx context.Context, job *jobs.Attempt, a jobArgs) error {
			if g.Pass(); job.Info.Attempt == 1 {
				return errJob
			}
			return w.complete(ctx, job, a)
		}, "pending")
		q.Workers = 1
		w.start(w.store, jobs.Config{}, q)
		g.Await(1)
		w.enqueue(jobArgs{Kind: "pending", N: 2})
		g.Open()
		w.awaitEmpty()
		w.wantEffects(1, 2)
	},
}

func (w *jobWorld) now() time.Time {
	now, err := parts.Of(w.store).Jobs.Now(w.ctx)
	w.must(err)
	return now
}
