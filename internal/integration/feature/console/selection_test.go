//go:build servers

package console_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/integration/feature/console/sample"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/console"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// countingJobs is a store that counts the jobs that its database returns.
type countingJobs struct {
	service.Store
	fetched *int
}

func (s countingJobs) Parts() storage.Parts {
	return storetest.WithJobs(s.Store, countingDB{parts.Of(s.Store).Jobs, s.fetched})
}

type countingDB struct {
	jobstore.DB
	fetched *int
}

func (db countingDB) List(ctx context.Context, p jobstore.Page) ([]jobstore.Job, error) {
	page, err := db.DB.List(ctx, p)
	*db.fetched += len(page)
	return page, err
}

func (db countingDB) Find(
	ctx context.Context, p jobstore.Page, queues, states []string,
) ([]jobstore.Job, error) {
	page, err := db.DB.Find(ctx, p, queues, states)
	*db.fetched += len(page)
	return page, err
}

// addDoneJobs adds 4,096 done jobs, which is more than a list reads before it uses an index.
func (w *world) addDoneJobs() {
	id := map[string]string{
		"postgresql": "gen_random_uuid()", "mysql": "UNHEX(REPLACE(UUID(), '-', ''))",
		"sqlite": "randomblob(16)",
	}[w.engine()]
	w.execute(`INSERT INTO job (id, queue, type, version, state, attempts, payload)
		WITH n AS (SELECT 1 AS i UNION SELECT 2 UNION SELECT 3 UNION SELECT 4)
		SELECT ` + id + `, queue, type, version, 'done', 2, payload
		FROM (SELECT * FROM job LIMIT 1) AS j, n AS a, n AS b, n AS c, n AS d, n AS e, n AS f`)
}

func TestDatabaseSelectsTheJobsOfListsAndDryRuns(t *testing.T) {
	eachEngine(t, "payments", func(w *world) {
		var ids []string // the same five jobs, before and after the done ones
		for range 2 {
			for _, state := range []string{
				"attempts = 0", "attempts = 1, last_error = 'no rates'",
				"attempts = 2, state = 'running'", "state = 'ended', outcome = 'dead'",
				"state = 'dead', cancel = true",
			} {
				args := events.PaymentCaptureV1{ChargeID: uuid.New(), AccountID: uuid.Max}
				ids = append(ids, w.enqueueJob(args))
				w.execute("UPDATE job SET retention_us = 1, " + state + " WHERE retention_us > 1")
			}
			if len(ids) == 5 {
				w.addDoneJobs()
			}
		}
		var fetched int
		w.Store = countingJobs{w.Store, &fetched}
		for flags, positions := range map[string][]int{
			"--state ready": {0}, "--state retrying": {1}, "--state dead": {3},
			"--state failed": {3}, "--state cancelled": {4}, "--error rates": {1},
			"--key " + uuid.Max.String(): {0, 1, 2, 3, 4}, "--older 1h": {},
			"--state running --queue billing --newer 1h": {2}, "--state running --queue mail": {},
		} {
			var want []string
			for n, id := range ids {
				if slices.Contains(positions, n%5) {
					want = append(want, id)
				}
			}
			w.want(flags, w.command("jobs list --json "+flags).all(`"id":"(.*?)"`), want)
		}
		for command, n := range map[string]int{"replay": 2, "discard": 4, "cancel": 6} {
			w.command("jobs " + command + " --all --json").has(fmt.Sprintf(`"events":%d,`, n))
		}
		if fetched > 100 {
			w.Errorf("the commands fetched %d jobs, want none of the done ones", fetched)
		}
	})
}

func TestListOfJobsContinuesBetweenTheTableAndItsIndex(t *testing.T) {
	eachEngine(t, "payments", func(w *world) {
		w.enqueueJob(events.ReceiptSendV1{ChargeID: uuid.Max})
		w.addDoneJobs()
		w.execute("UPDATE job SET state = 'ready' WHERE seq <= 1500 OR seq % 2 = 0 AND seq > 2600")
		list := func(f jobs.Filter) (seqs []int64) {
			for j, err := range jobs.OperatorOf(w.Store).List(w.Context(), f) {
				if w.must(err); j.State == jobs.StateReady {
					seqs = append(seqs, j.Seq)
				}
			}
			return seqs
		}
		want := list(jobs.Filter{})
		for _, f := range []jobs.Filter{
			{State: jobs.StateReady}, {Unfinished: true, Payloads: true},
			{State: jobs.StateReady, Before: time.Now().Add(time.Hour)},
		} {
			if got := list(f); len(want) < 2000 || !slices.Equal(got, want) {
				w.Errorf("%+v: got %d jobs, want %d in order", f, len(got), len(want))
			}
		}
	})
}

// newStandbyWorld returns a world that reads from a PostgreSQL standby, with an event and a job.
func newStandbyWorld(t *testing.T) (_ *world, event, job string) {
	primary := postgresenv.StartPrivate(t, postgresenv.Config{})
	w := &world{T: t, fixture: "postgresql/payments"}
	db, err := primary.CreateDatabase(t.Context())
	w.must(err)
	w.Service, err = sample.Open(t.Context(), w.fixture, db.URL)
	w.must(err)
	event = w.enqueue(sample.Placed, "-1").String()
	job = w.enqueueJob(events.ReceiptSendV1{ChargeID: uuid.Max})
	w.Close()
	standby, err := primary.StartStandby(t.Context(), false)
	w.must(err)
	t.Cleanup(func() { _ = standby.Stop() })
	w.Service, _ = sample.Open(t.Context(), w.fixture, standby.URLOf(db)) // it cannot migrate
	t.Cleanup(w.Close)
	w.access.Store(&console.Access{Actor: "on-call"})
	w.serve(parts.Of(w.Store))
	return w, event, job
}

func TestReadingCommandsAndPagesWorkOnAStandby(t *testing.T) {
	t.Parallel()
	w, event, job := newStandbyWorld(t)
	for line, text := range map[string]string{
		"status": "are unknown", "status --shards": "unknown", "status --json": `"relays":null`,
		"events list": event, "events show " + event: event, "history " + secret + "-1": event,
		"jobs list": job, "jobs show " + job: job, "dead list": "none", "inbox list": "none",
		"jobs cancel --all": "1 ", "purge --dead 1h": "", "log": "",
	} {
		w.command(line).is(operate.ExitOK).has(text).lacks("No relay", "no relay", "incomplete")
	}
	for address, text := range map[string]string{
		"?all=1": "are unknown", "pending": event, "jobs": job, "event?id=" + event: event,
		"key?key=" + uuid.Max.String(): job, "failures": "", "audit": "",
	} {
		w.get(address).is(200).has(text).lacks("No relay", "no relay", "cannot be updated")
	}
}
