package storesuite

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/runtime/jobs"
)

// crashDuring starts the given number of due jobs, and lets their leases expire while they run.
func (w *jobWorld) crashDuring(running int) {
	w.Helper()
	g := w.gate()
	defer g.Open()
	q := longJobs(func(context.Context, *jobs.Attempt, jobArgs) error {
		g.Pass()
		return errJob
	}, "twice")
	q.Workers = running // so the runner restarts none of them
	_, stop := w.start(w.store, jobs.Config{Lease: time.Hour, Timeout: time.Hour}, q)
	g.Await(running)
	w.must(jobs.OperatorOf(w.store).PauseQueue(w.ctx, "q", true))
	w.endLeases()
	for j, err := range jobs.OperatorOf(w.store).List(w.ctx, jobs.Filter{}) {
		w.must(err)
		w.awaitState(jobs.Ref{ID: j.ID}, jobs.StateReady)
	}
	g.Open()
	stop()
	w.must(jobs.OperatorOf(w.store).PauseQueue(w.ctx, "q", false))
}

var jobCrashes = jobTests{
	"LastAttemptIsGivenBackTwiceAfterCrashesBesideOtherJobs": func(w *jobWorld) {
		ref := w.enqueue(jobArgs{Kind: "twice"})
		w.crashDuring(1)
		for _, attempts := range []int{1, 1, 2} {
			other := w.enqueue(jobArgs{})
			w.crashDuring(2)
			w.wantJob(ref, jobs.StateReady, attempts)
			w.change(jobs.Operator.Cancel, other)
			w.change(jobs.Operator.Discard, other)
		}
		w.drain(txJobs(w.write, "twice"), jobs.Stats{Dead: 1})
	},
	"CrashOfAJobThatRunsAloneUsesItsLastAttempt": func(w *jobWorld) {
		w.enqueue(jobArgs{Kind: "twice"})
		w.crashDuring(1)
		w.crashDuring(1)
		w.drain(txJobs(w.write, "twice"), jobs.Stats{Dead: 1})
	},
}
