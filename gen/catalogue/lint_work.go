package catalogue

import (
	"slices"
	"strings"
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
		l.lintUniqueJob(j)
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

func (l *linter) lintUniqueJob(j *jobDraft) {
	switch u := j.Unique; {
	case u == nil:
	case len(u.By) == 0 && len(j.Args) > 0:
		l.list.Add(diag.New(diag.LintJobUnique, j.Pos,
			"jobs of %s are duplicates even if their arguments differ", j.TypeName()).
			WithHelp("list the arguments that identify the work: by: [%s]", j.Args[0].Name))
	case u.Period > 0 && (len(u.By) < len(j.Args) || len(j.Args) == 0) &&
		slices.ContainsFunc(j.Enqueues, func(next *Job) bool { return next.Name == j.Name }):
		l.list.Add(diag.New(diag.LintJobUnique, j.Pos,
			"%s emits itself, but a successor in the same period is a duplicate", j.TypeName()).
			WithHelp("use while: unfinished, or add the argument that changes to by"))
	case u.While != "pending" && len(j.Key) > 0 && j.mayBeUniqueByState():
		l.list.Add(diag.New(diag.LintJobUnique, j.Pos,
			"if %s sets a state of its key, a return to an earlier state is a duplicate",
			j.TypeName()).WithHelp("use while: pending, so that the last state wins"))
	case j.ignoredState() != nil:
		name := j.ignoredState().Name
		l.list.Add(diag.New(diag.LintJobUnique, j.Pos,
			"jobs of %s are duplicates even if they differ in %s", j.TypeName(), name).
			WithHelp("add %s to by, or enqueue with jobs.ReplaceTx", name))
	}
}

// mayBeUniqueByState reports whether the unique fields can describe a state to which the job's key
// returns. A single id or date names a piece of work instead, such as one charge of an account.
func (j *Job) mayBeUniqueByState() bool {
	by := j.Unique.By
	if len(by) != 1 || len(by[0]) == 0 {
		return len(by) > 1
	}
	f := by[0][len(by[0])-1]
	namesWork := f.Type.Base() == UUID || f.Type.Base() == Date ||
		strings.HasSuffix("_"+f.Name, "_id")
	return !namesWork && !slices.Equal(by[0], j.Key)
}

// ignoredState returns a bool or enum argument that could be a unique field but is not, or nil.
func (j *Job) ignoredState() *Field {
	for _, f := range j.Args {
		compared := slices.ContainsFunc(j.Unique.By,
			func(path []*Field) bool { return slices.Contains(path, f) })
		if f.isState() && !compared && !f.Type.MayLack() && f.Const == nil && !f.PII {
			return f
		}
	}
	return nil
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
