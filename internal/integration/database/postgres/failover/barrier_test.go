//go:build servers

package failover_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// barrierWrite is part of the statement with which the runtime waits for the standby.
const barrierWrite = "pg_logical_emit_message"

// A reliance lets writer commit a row, and returns a call in which reader acts on that row.
type reliance func(t *testing.T, writer, reader client) (act func(context.Context) error)

var reliances = map[string]reliance{
	"a published event": func(t *testing.T, writer, reader client) func(context.Context) error {
		must(t, writer.enqueueEvent(t.Context()))
		return func(ctx context.Context) error {
			broker := &outboxtest.RecordingPublisher{}
			relay, err := outbox.NewRelay(reader.store, broker,
				outbox.Config{Lease: eventually.Patience})
			if err != nil {
				return err
			}
			_, err = relay.RunOnce(ctx)
			if len(broker.Messages()) > 0 {
				return nil
			}
			return errors.Join(errors.New("nothing was published"), err)
		}
	},
	"a replayed response": func(t *testing.T, writer, reader client) func(context.Context) error {
		key := uuid.NewString()
		_, err := writer.request(t.Context(), key)
		must(t, err)
		return func(ctx context.Context) error {
			result, err := reader.request(ctx, key)
			if err == nil && !result.Replayed {
				t.Error("the handler ran again")
			}
			return err
		}
	},
	"the end of a job": func(t *testing.T, writer, reader client) func(context.Context) error {
		id := uuid.New()
		must(t, writer.enqueueJob(t.Context(), id))
		must(t, writer.cancelJob(t.Context(), id))
		return func(ctx context.Context) error {
			_, err := jobs.Wait(ctx, reader.store, id)
			return err
		}
	},
	"a duplicate":                       duplicateOfVersion(1),
	"a duplicate of an unknown version": duplicateOfVersion(2),
}

func duplicateOfVersion(version int32) reliance {
	return func(t *testing.T, writer, reader client) func(context.Context) error {
		m := outbox.Message{ID: uuid.New(), Type: "charge.created", Version: 1}
		_, err := writer.consumer(inbox.Config{}).Handle(t.Context(), &m)
		must(t, err)

		m.Version = version
		return func(ctx context.Context) error {
			outcome, err := reader.consumer(inbox.Config{}).Handle(ctx, &m)
			if err == nil && outcome != inbox.OutcomeDuplicate {
				t.Errorf("got the outcome %v, want a duplicate", outcome)
			}
			return err
		}
	}
}

// The writer's commits are visible without having been replicated, as interrupted ones are, because
// they precede the standby. That is named while the reader is running, as Patroni does.
func TestNothingReliesOnARowThatTheStandbyLacks(t *testing.T) {
	t.Parallel()
	// The drivers divide among them the values of synchronous_commit, which must not matter.
	levels := map[string]string{"pgx": "local", "stdlib": "remote_write", "pq": "off"}
	for name, d := range drivers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, d.fixture)
			writer := d.connect(t, w.db.URL)
			reader := d.connect(t, w.db.URL+"&synchronous_commit="+levels[name])
			for name, prepare := range reliances {
				t.Log(name)
				must(t, prepare(t, writer, reader)(t.Context()))
				d := d
				if name == "the end of a job" { // after a cancelled wait, it waits again
					d.seesWarnings = false
				}
				w.checkReliance(d, prepare(t, writer, reader), name == "a published event")
			}
		})
	}
}

// checkReliance checks that act waits for the standby, and that a cancelled wait does not count.
// A relay first commits its shards, which is allowed to succeed.
func (w *world) checkReliance(d driver, act func(context.Context) error, isRelay bool) {
	launch := func() *servicetest.Task {
		w.loseStandby()
		task := servicetest.Launch(w, func(ctx context.Context) error {
			// With a deadline, the wait has no shorter limit of its own.
			ctx, cancel := context.WithTimeout(ctx, eventually.Patience)
			defer cancel()
			return act(ctx)
		})
		if isRelay {
			eventually.True(w, "the relay waits after its read", func() bool {
				w.exec("SELECT pg_cancel_backend(pid) FROM " + waiters +
					" AND strpos(query, 'outbox_shard') > 0")
				return w.count(waiters+" AND strpos(query, 'outbox_shard') = 0") > 0
			})
		}
		w.awaitWaiter("")
		return task
	}
	// end lets a relay leave. Any other call has returned by then.
	end := func(task *servicetest.Task) error {
		if isRelay {
			w.awaitWaiter("LeaveRelay")
			w.releaseCommits()
		}
		defer w.releaseCommits()
		return task.Wait()
	}

	if !isRelay { // a relay lets its last read finish
		task := launch()
		task.Cancel()
		if end(task) == nil {
			w.Error("the call succeeded although its context ended during the wait")
		}
	}
	if d.seesWarnings {
		task := launch()
		w.cancelWaiters()
		if end(task) == nil {
			w.Error("the call succeeded although an operator cancelled the wait")
		}
	}

	task := launch()
	w.releaseCommits()
	must(w.T, task.Wait())
}

func TestCancelledCommitIsNotReportedAsASuccess(t *testing.T) {
	t.Parallel()
	for name, d := range drivers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, d.fixture)
			c, twin := d.connect(t, w.db.URL), uuid.New()
			must(t, d.connect(t, w.db.URL).enqueueJob(t.Context(), twin))
			w.loseStandby()

			for name, commit := range map[string]func(context.Context) error{
				"Transact": c.enqueueEvent,
				// This transaction changes no row.
				"a duplicate job": func(ctx context.Context) error {
					return c.enqueueJob(ctx, twin)
				},
				"a consumer": func(ctx context.Context) error {
					m := outbox.Message{ID: uuid.New(), Type: "charge.created", Version: 1}
					_, err := c.consumer(inbox.Config{}).Handle(ctx, &m)
					return err
				},
			} {
				task := servicetest.Launch(t, commit)
				w.awaitWaiter("")
				task.Cancel()
				if task.Wait() == nil {
					t.Errorf("%s: got no error", name)
				}
				eventually.Equal(t, "waiting commits", func() int { return w.count(waiters) }, 0)
			}
		})
	}
}

func TestJobDoesNotStartAfterACancelledClaim(t *testing.T) {
	t.Parallel()
	d := drivers["pgx"]
	w := newWorld(t, d.fixture)
	must(t, d.connect(t, w.db.URL).enqueueJob(t.Context(), uuid.New()))
	w.loseStandby()

	var starts atomic.Int32
	run := func(context.Context, *jobs.Attempt, jobs.Args) error { starts.Add(1); return nil }
	runner, err := jobs.NewRunner(d.connect(t, w.db.URL).store,
		jobs.Config{Lease: eventually.Patience},
		jobs.Queue{Name: "errands", Routes: []jobs.Route{{Type: errandType, Run: run}}})
	must(t, err)
	task := servicetest.Launch(t, func(ctx context.Context) error {
		_, err := runner.RunOnce(ctx)
		return err
	})

	w.awaitWaiter("ClaimJobs")
	w.cancelWaiters()
	w.awaitWaiter(barrierWrite)
	if starts.Load() != 0 {
		t.Error("the job started although the standby lacks it")
	}

	w.releaseCommits()
	must(t, task.Wait())
	if got := starts.Load(); got != 1 {
		t.Errorf("got %d starts, want 1", got)
	}
}

func TestWaitNeedsNoGrantAndSendsNothingToLogicalReplication(t *testing.T) {
	t.Parallel()
	d := drivers["pgx"]
	w := newWorld(t, d.fixture)
	w.exec("CREATE ROLE endpoints; GRANT SELECT ON idempotency_key TO endpoints")
	act := reliances["a replayed response"](t, d.connect(t, w.db.URL),
		d.connect(t, w.db.URL+"&role=endpoints"))
	w.exec("CREATE PUBLICATION everything FOR ALL TABLES")
	w.exec("SELECT pg_create_logical_replication_slot('changes', 'pgoutput')")

	w.checkReliance(d, act, false)

	w.exec("SELECT pg_logical_emit_message(true, 'control', '')")
	const messages = `pg_logical_slot_peek_binary_changes('changes', NULL, NULL,
		'proto_version', '1', 'publication_names', 'everything', 'messages', 'true')
		WHERE get_byte(data, 0) = ascii('M') AND position('%s' IN data) > 0`
	for prefix, want := range map[string]int{"control": 1, "outboxgen": 0} {
		if got := w.count(fmt.Sprintf(messages, prefix)); got != want {
			t.Errorf("got %d messages with the prefix %s, want %d", got, prefix, want)
		}
	}
}

// serviceRole creates a role that may use the tables, and returns its URL.
func (w *world) serviceRole() string {
	w.exec(`CREATE ROLE service; GRANT ALL ON ALL TABLES IN SCHEMA public TO service;
		GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO service`)
	return w.db.URL + "&options=-crole%3Dservice"
}

func TestRoleWithoutPLpgSQLWaitsForTheStandby(t *testing.T) {
	t.Parallel()
	for name, d := range drivers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, d.fixture)
			w.exec("REVOKE USAGE ON LANGUAGE plpgsql FROM PUBLIC")
			writer, reader := d.connect(t, w.db.URL), d.connect(t, w.serviceRole())
			job := uuid.New()
			must(t, writer.enqueueJob(t.Context(), job))

			for _, act := range []func(context.Context) error{
				reliances["a duplicate"](t, writer, reader),
				func(ctx context.Context) error { return reader.enqueueJob(ctx, job) },
			} {
				must(t, act(t.Context()))
				w.checkWaits(act, 0)
			}
		})
	}
}

// checkWaits checks that act waits for the standby for a number of seconds, and then succeeds.
func (w *world) checkWaits(act func(context.Context) error, seconds int) {
	w.loseStandby()
	task := servicetest.Launch(w, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, eventually.Patience)
		defer cancel()
		return act(ctx)
	})
	eventually.True(w, "a commit waits", func() bool {
		return w.count(fmt.Sprintf("%s AND query_start < now() - interval '%d s'",
			waiters, seconds)) > 0
	})
	w.releaseCommits()
	must(w.T, task.Wait())
}

// A cancellation that timed out is visible, so its retry matches nothing.
func TestCancellationThatMatchesNothingWaitsForTheStandby(t *testing.T) {
	t.Parallel()
	for name, d := range drivers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, d.fixture)
			c := d.connect(t, w.db.URL)
			w.checkWaits(func(ctx context.Context) error { return c.cancelJob(ctx, uuid.New()) }, 0)
		})
	}
}

func TestCommitThatWaitsForTheStandbyIsNotSilent(t *testing.T) {
	t.Parallel()
	for name, d := range drivers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, d.fixture)
			consumer := d.connect(t, w.db.URL).consumer(inbox.Config{})
			const longerThanSilence = 14
			w.checkWaits(func(ctx context.Context) error {
				m := outbox.Message{ID: uuid.New(), Type: "charge.created", Version: 1}
				_, err := consumer.Handle(ctx, &m)
				return err
			}, longerThanSilence)
		})
	}
}
