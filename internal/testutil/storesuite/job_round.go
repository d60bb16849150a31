package storesuite

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/members"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// jobOutcome is a way in which an attempt ends.
type jobOutcome struct {
	// result is what the handler returns. Jobs with the same n have the same error and delay.
	result func(n int64) error

	state       jobs.State
	attempts    int
	storesError bool
}

func numberedError(n int64) error { return fmt.Errorf("error number %d", n) }

// jobOutcomes has a case for each field of jobs.Stats.
var jobOutcomes = map[string]jobOutcome{
	"Done": {
		result: func(n int64) error { return map[int64]error{2: jobDeclined{errJob}}[n] },
		state:  jobs.StateDone, attempts: 1,
	},
	"Retried": {result: numberedError, state: jobs.StateReady, attempts: 1, storesError: true},
	"Snoozed": {
		result: func(n int64) error { return jobs.Snooze(time.Duration(n) * wholeDay) },
		state:  jobs.StateReady,
	},
	"Released": {
		result: func(n int64) error {
			return errors.Join(numberedError(n), inbox.ErrConnectionLost)
		},
		state: jobs.StateReady, storesError: true,
	},
	"Dead": {
		result: func(n int64) error { return outbox.Permanent(numberedError(n)) },
		state:  jobs.StateDead, attempts: 1, storesError: true,
	},
	"Cancelled": {result: numberedError, state: jobs.StateDead}, // the handler is not called
}

// jobOutcomeNames returns the names of jobOutcomes, after checking that none is missing.
func (w *jobWorld) jobOutcomeNames() []string {
	w.Helper()
	members.Cover(w.T, members.Fields[jobs.Stats](), jobOutcomes,
		map[string]string{"Lost": "it replaces any other outcome; see roundJob.losesLease"})
	return slices.Sorted(maps.Keys(jobOutcomes))
}

// roundJob is one of the jobs whose outcomes a runner stores in one round.
type roundJob struct {
	outcome    string // in jobOutcomes
	n          int64  // for jobOutcome.result
	isKeyed    bool   // it has a key of its own, and a successor
	isRetained bool
	losesLease bool // another runner claims the job before the round

	name string
	ref  jobs.Ref
}

var jobRounds = jobTests{
	// Each outcome has three jobs in a round, of which two end alike and can share a statement. The
	// job that differs has each place, and each outcome that ends a job comes first once.
	"JobsThatEndInOneRoundKeepTheirOwnOutcomes": func(w *jobWorld) {
		outcomes := w.jobOutcomeNames()
		for leader, numbers := range map[string][]int64{
			"Cancelled": {1, 1, 2}, "Dead": {1, 2, 1}, "Done": {2, 1, 1},
		} {
			first := slices.Index(outcomes, leader)
			var round []roundJob
			for _, n := range numbers {
				for _, outcome := range slices.Concat(outcomes[first:], outcomes[:first]) {
					round = append(round, roundJob{
						outcome: outcome, n: n, isKeyed: true,
						isRetained: leader != "Dead" || n == 2,
					})
				}
			}
			w.checkRound(leader+" first", round)
		}
	},
}

// checkRound ends the jobs in one round, and checks each job and its key.
func (w *jobWorld) checkRound(name string, round []roundJob) {
	w.enqueueRound(name, round)
	w.runRound(round)
	for _, j := range round {
		w.wantOutcome(j)
	}

	w.must(jobs.OperatorOf(w.store).PauseQueue(w.ctx, "q", false))
	ran := w.runRemaining()
	for _, j := range round {
		var want []string
		if jobOutcomes[j.outcome].state == jobs.StateReady && !j.losesLease {
			want = append(want, j.outcome)
		}
		if j.isKeyed && j.outcome != "Dead" && !j.losesLease {
			want = append(want, "successor")
		}
		w.want(j.name+": the jobs that ran afterwards", ran[j.name], want)
	}
}

// enqueueRound enqueues the jobs and their successors, and sets each job's name and ref.
func (w *jobWorld) enqueueRound(name string, round []roundJob) {
	w.commit(func(tx any) {
		for i := range round {
			j := &round[i]
			j.name = fmt.Sprintf("%s, job %d, %s", name, i, j.outcome)
			a := jobArgs{Key: j.name, N: j.n, Note: j.outcome}
			if j.isKeyed {
				a.Kind = "keyed"
			}
			var options []jobs.Option
			if j.isRetained {
				options = append(options, jobs.Retain(time.Hour))
			}
			j.ref = w.enqueueIn(tx, a, options...)
		}

		for _, j := range round {
			if j.isKeyed {
				w.enqueueIn(tx, jobArgs{Kind: "keyed", Key: j.name, Note: "successor"})
			}
		}
	})

	for _, j := range round {
		if j.outcome == "Cancelled" {
			w.requestCancellation(j.ref)
		}
	}
}

// requestCancellation cancels a job as if it were running, so that its next attempt ends as
// cancelled. The cancellation of a ready job would not involve a runner.
func (w *jobWorld) requestCancellation(ref jobs.Ref) {
	w.Helper()
	db := parts.Of(w.store).Jobs
	found, err := db.Get(w.ctx, []outbox.ID{ref.ID}, false)
	w.must(err)
	job := []jobstore.Ref{found[0].Ref}

	_, err = db.Move(w.ctx, job, jobstore.Move{From: jobstore.Ready, To: jobstore.Running})
	w.must(err)
	w.change(jobs.Operator.Cancel, ref)
	_, err = db.Move(w.ctx, job, jobstore.Move{From: jobstore.Running, To: jobstore.Ready})
	w.must(err)
}

// runRound runs one attempt of each job, and has the outcomes stored together. It leaves the queue
// paused, so that no further attempt changes a job.
func (w *jobWorld) runRound(round []roundJob) {
	db := &gatheringJobDB{DB: parts.Of(w.store).Jobs, attempts: len(round)}
	db.beforeRound = func() {
		for _, j := range round {
			if j.losesLease {
				w.want("taking over the job", w.takeOver(j.ref.ID), nil)
			}
		}
		w.want("PauseQueue", jobs.OperatorOf(w.store).PauseQueue(w.ctx, "q", true), nil)
	}
	q := longJobs(func(_ context.Context, _ *jobs.Attempt, a jobArgs) error {
		return jobOutcomes[a.Note].result(a.N)
	}, "keyed")
	q.Workers = 4 * len(round) // so that one claim starts all the jobs
	stats := w.runOnce(faultyJobStore{w.store, db}, q)

	count := map[string]int{}
	for _, j := range round {
		if j.losesLease {
			j.outcome = "Lost"
		}
		count[j.outcome]++
	}
	w.want("outcomes", stats, jobs.Stats{
		Done: count["Done"], Retried: count["Retried"], Snoozed: count["Snoozed"],
		Released: count["Released"], Dead: count["Dead"], Cancelled: count["Cancelled"],
		Lost: count["Lost"],
	})
}

// runOnce runs the due jobs with a lease that needs no renewal.
func (w *jobWorld) runOnce(store jobs.Store, q jobs.Queue) jobs.Stats {
	w.Helper()
	config := jobs.Config{Lease: time.Hour, Logger: slog.New(slog.DiscardHandler)}
	runner, err := jobs.NewRunner(store, config, q)
	w.must(err)

	ctx, cancel := context.WithTimeout(w.ctx, eventually.Patience) // a round may never be complete
	defer cancel()
	stats, err := runner.RunOnce(ctx)
	w.must(err)
	return stats
}

// wantOutcome compares a stored job with its outcome.
func (w *jobWorld) wantOutcome(j roundJob) {
	w.Helper()
	want := jobOutcomes[j.outcome]
	if j.losesLease {
		want = jobOutcome{state: jobs.StateRunning, attempts: 2}
	}
	got, err := jobs.Find(w.ctx, w.store, j.ref.ID)
	if want.state == jobs.StateDone && !j.isRetained {
		w.want(j.name+": Find", err, jobs.ErrNotFound)
		return
	}

	w.want(j.name+": Find", err, nil)
	w.want(j.name+": state and attempts",
		[]any{got.State, got.Attempts}, []any{want.state, want.attempts})
	w.want(j.name+": is cancelled", got.Cancelled, j.outcome == "Cancelled")
	w.want(j.name+": has a failure", got.Failure != nil, want.state == jobs.StateDone && j.n == 2)
	w.want(j.name+": has its own error",
		strings.Contains(got.Error, numberedError(j.n).Error()), want.storesError)
	if j.outcome == "Snoozed" && !j.losesLease {
		w.want(j.name+": days until it is due", daysUntil(got.At), j.n)
	}
}

// runRemaining completes every job that can run, and returns the jobs' notes in order, by key.
func (w *jobWorld) runRemaining() map[string][]string {
	var mu sync.Mutex
	ran := map[string][]string{}
	q := longJobs(func(_ context.Context, _ *jobs.Attempt, a jobArgs) error {
		mu.Lock()
		defer mu.Unlock()
		ran[a.Key] = append(ran[a.Key], a.Note)
		return nil
	}, "keyed")
	q.Workers = 100

	jobstest.MakeDue(w.T, w.store)
	w.runOnce(w.store, q)
	return ran
}
