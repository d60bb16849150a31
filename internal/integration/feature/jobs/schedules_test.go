package jobs_test

import (
	"context"
	"regexp"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
)

func TestOperatorSeesAndRunsASchedule(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		w := newWorld(t, engine)
		run := func(command, want string) {
			t.Helper()
			out, _ := servicetest.Try(t, servicetest.OnStore(w.store), command)
			if !regexp.MustCompile(want).MatchString(out) {
				t.Errorf("%s: got %s, want %s", command, out, want)
			}
		}
		ticks, kind := map[string]int{}, events.LedgerCloseV1{}.OutboxJob().Type
		queue := jobs.Queue{Name: kind.Queue, Workers: 1, Routes: []jobs.Route{{
			Type: kind, Run: func(_ context.Context, job *jobs.Attempt, _ jobs.Args) error {
				ticks[job.Info.Tick.Format(time.DateTime)]++
				return nil
			},
		}}}
		run("status", "ledger.close .* not started")
		jobstest.Drain(t, w.store, queue)
		w.must(parts.Of(w.store).Jobs.SetControl(t.Context(), jobstore.Control{
			Name: "schedule:ledger.close", LastTick: time.Now().AddDate(0, 0, -3),
		}))
		run("status", "ledger.close .* overdue")
		run("status --json", `"schedule":"ledger.close".*"overdue":true`)
		run("jobs tick receipt.send --write", "choose from .ledger.close")
		run("jobs tick ledger.close --at yesterday", "expected a time")
		run("jobs tick ledger.close --write --reason outage --at 2026-06-01T00:30:00Z", "enqueued")
		run("jobs tick ledger.close --write --reason outage", "enqueued")
		jobstest.Drain(t, w.store, queue)
		w.want("runs, and runs of --at", []int{len(ticks), ticks["2026-06-01 02:30:00"]}, "[3 1]")
		run("status", `Europe/Berlin( +[\d-]+ [\d:]+){2} +active`)
	})
}
