package catalogue

import (
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// checkUniqueJobs reports the unique settings that seem to drop different work. Only the author
// knows whether they do, so the catalogue must correct or confirm each.
func (k *checker) checkUniqueJobs() {
	if k.list.HasErrors() { // the jobs' fields may be unresolved
		return
	}
	for _, j := range k.jobDrafts {
		if j.Unique == nil || j.Unique.Confirmed {
			continue
		}
		if problem, remedy := j.uniqueDoubt(); problem != "" {
			k.add(diag.New(diag.JobUnique, j.Pos, "%s", problem).WithHelp(
				"%s; or, if such jobs do the same work, add confirmed: true to unique", remedy))
		}
	}
}

// uniqueDoubt describes how the job's unique setting could drop different work, if it could.
func (j *Job) uniqueDoubt() (problem, remedy string) {
	u, name := j.Unique, j.TypeName()
	emitsItself := slices.ContainsFunc(j.Enqueues,
		func(next *Job) bool { return next.Name == j.Name })
	ignoresProgress := len(u.By) < len(j.Args) || len(j.Args) == 0
	lastStateWins := u.While == "pending" || j.SetsState()

	switch ignored := j.ignoredState(); {
	case len(u.By) == 0 && len(j.Args) > 0:
		return "jobs of " + name + " are duplicates even if their arguments differ",
			"list the arguments that identify the work, as in by: [" + j.Args[0].Name + "]"
	case u.Period > 0 && emitsItself && ignoresProgress:
		return name + " emits itself, but a successor in the same period is a duplicate",
			"use while: unfinished, or add the argument that changes to by"
	case len(j.Key) > 0 && !lastStateWins && j.mayBeUniqueByState():
		return "if " + name + " sets a state of its key, a return to an earlier state is a " +
			"duplicate", "use while: pending, so that the last state wins"
	case ignored != nil:
		return "jobs of " + name + " are duplicates even if they differ in " + ignored.Name,
			"add " + ignored.Name + " to by"
	}
	return "", ""
}

// SetsState reports whether the job is unique by a bool or an enum until it has finished, and has
// a key. The key can return to an earlier value of that field, as when access is granted, revoked
// and granted again, so the runtime must not drop the last job.
func (j *Job) SetsState() bool {
	u := j.Unique
	if u == nil || u.While != "unfinished" || len(j.Key) == 0 {
		return false
	}
	return slices.ContainsFunc(u.By,
		func(path []*Field) bool { return path[len(path)-1].isState() })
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
