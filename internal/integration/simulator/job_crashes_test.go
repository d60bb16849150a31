package simulator

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestJobThatKillsItsProcessesIsNamed(t *testing.T) {
	requireSynctests(t)
	for _, kind := range []string{"plain", "keyed"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			p := plan{
				Stores: 1, Replicas: 2,
				jobs: &jobSettings{
					Workers: 8, Attempts: 20, Backoff: time.Second, TTL: time.Hour,
				},
				steps: []step{{Do: "watch crashes", Kind: kind, Key: "a"}},
			}
			withWatchdog(t, func(t *testing.T) {
				if f := run(t, jobsOnSQLite, p, &reached{}); f != nil {
					t.Errorf("the plan fails the check %q: %s", f.check, f.reason)
				}
			})
		})
	}
}

// watchCrashes enqueues a job that kills each process that runs it, and checks that status names
// the job and the command that stops it.
func (w *jobWorld) watchCrashes(s step) {
	s.Do, s.N, s.Fault = "enqueue", 1, "poison"
	w.produce(s)
	var culprit *job
	for crashes := 0; crashes < 3 && w.pass(tick); {
		w.locked(func() {
			culprit = w.jobsWhere(func(j *job) bool { return j.fault == "poison" })[0]
			crashes = culprit.failures
		})
	}
	problems := w.problems()
	w.locked(func() {
		if w.ctx.Err() == nil && !slices.ContainsFunc(problems, func(p output) bool {
			return p.Command == "jobs cancel "+culprit.id.String() &&
				strings.Contains(p.Reason, "may be")
		}) {
			w.fail("visible", "%v has crashed three processes; status: %v", culprit, problems)
		}
	})
}
