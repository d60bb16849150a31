//go:build servers

package remedies

import (
	"context"
	"database/sql"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/runtime/survey"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
)

var errFatal = outbox.Permanent(errRates)

var queueCauses = causes{
	survey.QueuePaused: {local(func(s *scene) {
		s.store.Job(1)
		s.want = []string{"1"}
		s.run("jobs pause chores --write --reason test")
		s.start()
	})},
	survey.NoWorker: {local(func(s *scene) { s.enqueueJobs("a") })},
	survey.OldJobs: {local(func(s *scene) {
		s.enqueueJobs("a")
		s.store.Exec("UPDATE job SET version = 2")
		s.fix = func() { s.store.Exec("UPDATE job SET version = 1") }
		s.start()
	})},
	survey.BlockedJobs:  {local(jobsFail(errRates, "a", "b")), local(jobsFail(errFatal, "a", "b"))},
	survey.RetryingJobs: {local(jobsFail(errRates, "a", "b"))},
	survey.DeadJobs:     {local(jobsFail(errFatal, "a", "b")), local(enqueueDeadJobAgain)},
	survey.HeldByJob: {
		local(jobsFail(errFatal, "a")), local(jobsFail(errFatal, "a", "b")),
		local(enqueueDeadJobAgain),
	},

	// The job is itself the cause, so only the work that its crashes held has to run.
	survey.CrashingJob: {local(func(s *scene) {
		s.store.Job(1)
		s.crashOn(3, "work")
		s.store.Job(2)
		s.want = []string{"2"}
		s.command = func(line string) string {
			output := s.Command(0, line).Text
			if strings.HasPrefix(line, "jobs cancel") {
				s.start()
			}
			return output
		}
	})},
	survey.FaultedJob: {local(func(s *scene) { jobsFail(fullDiskError(s), "a")(s) })},
	survey.FailingDeathHandler: {local(func(s *scene) {
		refund := func(
			ctx context.Context, tx *sql.Tx, _ jobs.Info, _ events.ChoreCallV1, _ error,
		) error {
			if !s.isFixed() {
				return errRates
			}
			return simulate.Record(ctx, tx, "refund 1")
		}
		s.store.Job(1, jobs.After(time.Hour))
		s.want = []string{"1"}
		s.start(func(c *service.Config) {
			q := c.Handlers.Queue("chores")
			q.Jobs = jobs.OnDead(q.Jobs.(jobs.Queue), refund)
		})
		s.run(confirmed("jobs cancel --queue chores"))
	})},
	survey.PostponedJob: {local(func(s *scene) {
		jobsFail(jobs.Snooze(100*time.Hour), "a")(s)
		s.replica.Stop()
		simulate.Pass(2 * time.Hour)
		s.start()
	})},

	survey.SchedulePaused: {local(func(s *scene) {
		s.run("jobs pause --schedule ledger.close --write --reason test")
		s.start()
	})},
	survey.ScheduleLate: {local(func(*scene) {})},
}

// jobsFail has the first job of each key fail.
func jobsFail(err error, keys ...string) func(*scene) {
	return func(s *scene) {
		s.failure = err
		s.enqueueJobs(keys...)
		s.start(withoutRetries)
		simulate.Pass(10 * time.Second)
	}
}

// enqueueDeadJobAgain gives a dead unique job a twin, which waits behind it.
func enqueueDeadJobAgain(s *scene) {
	jobsFail(errFatal, "a")(s)
	s.enqueueJob("a", 1)
	simulate.Pass(10 * time.Second)
}

// fullDiskError returns the driver's error for a database that cannot grow.
func fullDiskError(s *scene) error {
	db, err := sql.Open("sqlite", ":memory:?_pragma=max_page_count(2)")
	s.Must(err)
	defer db.Close()

	_, err = db.Exec("CREATE TABLE large AS SELECT zeroblob(100000)")
	return err
}
