package catalogue

import (
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// sqliteJobTime is a third of the default lease. A longer transaction would block its renewal.
const sqliteJobTime = 10 * time.Second

func (l *linter) lintQueues() {
	for _, q := range l.Queues {
		if len(q.Jobs) == 0 {
			l.list.Add(diag.New(diag.LintQueueUnused, q.Pos, "no job uses queue %s", q.Name).
				WithHelp("remove it, or add queue: %s to a job", q.Name))
		}
	}
}

func (l *linter) lintJobs() {
	for _, j := range l.jobDrafts {
		if l.Database.Engine == "sqlite" && j.Transaction && j.Timeout > sqliteJobTime {
			l.list.Add(diag.New(diag.LintJobTransaction, j.timeoutPos,
				"on SQLite, a job's transaction is cancelled after %s", sqliteJobTime).
				WithHelp("add transaction: false, and write in Complete or Checkpoint"))
		}
		l.lintCronSteps(j)
		finishes := func(e *Endpoint) bool { return e.Finish != nil && e.Finish.Job == j.Job }
		if len(j.Result) > 0 && j.Retention == 0 && (j.Unique == nil || j.Unique.Period == 0) &&
			!slices.ContainsFunc(l.Endpoints, finishes) {
			l.list.Add(diag.New(diag.LintJobResult, j.Pos,
				"the result of %s is deleted as soon as the job is done", j.TypeName()).
				WithHelp("add retention: 24h, or remove the result"))
		}
	}
}

func (l *linter) lintEndpoints() {
	for _, e := range l.Endpoints {
		if e.Scope == "none" && e.Key == "text" {
			l.list.Add(diag.New(diag.LintEndpointScope, e.Pos,
				"callers of %s who choose the same key share one response", e.Name).
				WithHelp("use scope: caller, or key: uuid"))
		}
		if e.Finish != nil && e.Finish.Job.Unique != nil && len(e.Finish.Job.Unique.By) == 0 {
			l.list.Add(diag.New(diag.LintEndpointScope, e.Pos,
				"requests to %s are refused while the job of any other exists", e.Name).
				WithHelp("add by: to the unique setting of %s", e.Finish.Job.TypeName()))
		}
	}
}
