//go:build servers

package mysql_test

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	payments "github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// primaryWorld has a server of its own, which can wait for a replica that does not exist.
type primaryWorld struct {
	jobWorld
	admin *sql.DB
}

// semiSyncSetting returns the server's name for a setting of semi-synchronous replication.
func semiSyncSetting(name string) string {
	if mysqlenv.Default() == mysqlenv.MySQL {
		return "rpl_semi_sync_source_" + name
	}
	return "rpl_semi_sync_master_" + name
}

func newPrimaryWorld(t *testing.T, options ...string) primaryWorld {
	flags := []string{"--loose-" + semiSyncSetting("wait_point") + "=AFTER_SYNC",
		"--loose-" + semiSyncSetting("timeout") + "=3600000"}
	if mysqlenv.Default() == mysqlenv.MySQL {
		flags = append(flags, "--plugin-load-add=semisync_source.so")
	}
	server := mysqlenv.Private(t,
		mysqlenv.Config{Flavour: mysqlenv.Default(), Binlog: true, Flags: flags})
	w := worldIn(t, server.New(t), "payments").with(options...)
	return primaryWorld{jobWorld{w, payments.NewStore(w.pool)}, server.Admin}
}

// setReplicaRequired makes commits wait, or lets all of them finish.
func (w primaryWorld) setReplicaRequired(value string) {
	_, err := w.admin.Exec("SET GLOBAL " + semiSyncSetting("enabled") + " = " + value)
	w.must(err)
}

// countWaiting returns the number of commits that have waited for at least a number of seconds.
func (w primaryWorld) countWaiting(seconds int) (n int) {
	w.must(w.admin.QueryRow("SELECT count(*) FROM information_schema.processlist "+
		"WHERE state LIKE 'Waiting for semi-sync ACK%' AND time >= ?", seconds).Scan(&n))
	return n
}

// MariaDB answers KILL by committing without its replica. A retry would then replay a response that
// a failover can undo.
func TestTimeoutEndsTheCallButNotTheWaitForTheReplica(t *testing.T) {
	t.Parallel()
	for name, options := range map[string][]string{"ordinary": nil, "watched": {watch}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newPrimaryWorld(t, options...)
			const key = "0f8fad5b-d9cb-469f-a165-70867728950e"
			request := func() (idempotency.Result, error) {
				return idempotency.Do(t.Context(), w.jobs,
					&idempotency.Endpoint{Name: "pay", Timeout: 3 * time.Second},
					idempotency.Request{Scope: "caller", Key: key},
					func(context.Context, *sql.Tx) ([]byte, error) { return []byte("{}"), nil },
					idempotency.WithLogger(slog.New(slog.DiscardHandler)))
			}
			w.setReplicaRequired("ON")
			defer w.setReplicaRequired("OFF")

			// On a busy machine, a request may time out before its commit.
			eventually.True(t, "a request leaves its commit waiting", func() bool {
				_, err := request()
				w.equal("unavailable", errors.Is(err, idempotency.ErrUnavailable), true)
				return w.countWaiting(0) > 0
			})
			eventually.Equal(t, "commits that outlast their call by some seconds",
				func() int { return w.countWaiting(18) }, 1)
			_, err := request()
			w.equal("the retry's error", err, idempotency.ErrInFlight)

			w.setReplicaRequired("OFF")
			eventually.True(t, "the response is replayed", func() bool {
				result, _ := request()
				return result.Replayed
			})
		})
	}
}

type receipt struct{}

var receiptType = &jobs.Type{
	Name: "receipt.send", Version: 1, Queue: "mail", Args: receipt{},
	Retry: outbox.Retry{MaxAttempts: 1}, Retention: time.Hour,
}

func (receipt) OutboxJob() jobs.Spec { return jobs.Spec{Type: receiptType} }

// failedClaims counts the failed claims, and the searches that follow them.
type failedClaims struct {
	jobstore.DB
	failures, searches atomic.Int64
}

func (s *failedClaims) Claim(ctx context.Context, c jobstore.Claim) ([]jobstore.Claimed, error) {
	claimed, err := s.DB.Claim(ctx, c)
	if err != nil {
		s.failures.Add(1)
	}
	return claimed, err
}

func (s *failedClaims) Due(ctx context.Context, scan jobstore.Scan) ([]jobstore.Ref, error) {
	found, err := s.DB.Due(ctx, scan)
	if s.failures.Load() > 0 && scan.State == jobstore.Running && scan.Ahead > 0 {
		s.searches.Add(1)
	}
	return found, err
}

func TestClaimThatCommitsLateCostsNoAttempt(t *testing.T) {
	t.Parallel()
	w := newPrimaryWorld(t)
	job := w.commit(receipt{})
	w.setReplicaRequired("ON")
	defer w.setReplicaRequired("OFF")

	db := &failedClaims{DB: parts.Of(w.jobs).Jobs}
	send := func(context.Context, any, jobs.Info, jobs.Args) (any, error) { return nil, nil }
	runner, err := jobs.NewRunner(withJobStore{w.jobs, db},
		jobs.Config{Logger: slog.New(slog.DiscardHandler)},
		jobs.Queue{Name: "mail", Routes: []jobs.Route{{Type: receiptType, RunTx: send}}})
	w.must(err)
	servicetest.Go(w, runner.Run)
	eventually.True(t, "the runner looks for its claim, and does not find it",
		func() bool { return db.searches.Load() > 0 })

	w.setReplicaRequired("OFF")
	var found jobs.Status
	eventually.True(t, "the job ends", func() bool {
		found, err = jobs.Find(t.Context(), w.jobs, job.ID)
		return err == nil && (found.State == jobs.StateDone || found.State == jobs.StateDead)
	})
	w.equal("state and attempts", []any{found.State, found.Attempts}, []any{jobs.StateDone, 1})
}

type withJobStore struct {
	*payments.Store
	db jobstore.DB
}

func (s withJobStore) Parts() storage.Parts {
	return storetest.WithJobs(s.Store, s.db)
}

// A global read lock waits for every running write. If one of those waits for a row, and the row's
// holder waits for the global lock, only the timeout of the row's lock ends the wait.
func TestGlobalLockPassesATransactionThatWaitsForAQueue(t *testing.T) {
	t.Parallel()
	w := newPrimaryWorld(t, "innodb_lock_wait_timeout=3600")
	lockQueue := func(ctx context.Context, holding func()) error {
		return parts.Of(w.jobs).Jobs.Transact(ctx, time.Hour, func(s jobstore.Statements) error {
			_, err := s.Lock(ctx, "queue:mail")
			if err == nil {
				holding()
			}
			return err
		})
	}
	w.must(lockQueue(t.Context(), func() {}))

	var waiter *servicetest.Task
	w.must(lockQueue(t.Context(), func() {
		waiter = servicetest.Launch(w,
			func(ctx context.Context) error { return lockQueue(ctx, func() {}) })
		eventually.True(t, "the second transaction waits", func() bool {
			return w.count("information_schema.processlist "+
				"WHERE info LIKE '-- name: LockJobControl%'") > 0
		})

		ctx, cancel := context.WithTimeout(t.Context(), eventually.Patience)
		defer cancel()
		for _, value := range []string{"ON", "OFF"} {
			_, err := w.admin.ExecContext(ctx, "SET GLOBAL read_only = "+value)
			w.must(err)
		}
	}))
	if err := waiter.Wait(); err != nil { // its next try may have met the read-only server
		w.fails(err, "read")
	}
}
