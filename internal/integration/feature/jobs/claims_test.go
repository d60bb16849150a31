//go:build servers

package jobs_test

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// meteredStore records how many index entries the cheapest claim of a job has read.
type meteredStore struct {
	jobs.Store
	db *meteredDB
}

func (s meteredStore) Parts() storage.Parts {
	return storetest.WithJobs(s.Store, s.db)
}

type meteredDB struct {
	jobstore.DB
	w      *world
	mu     sync.Mutex
	fewest int
}

func (d *meteredDB) Transact(
	ctx context.Context, _ time.Duration, f func(jobstore.Statements) error,
) error {
	const reads = `SELECT sum(pg_stat_get_xact_tuples_returned(oid)) - $1 FROM pg_class
		WHERE relname IN ('job', 'job_pkey', 'job_id', 'job_due', 'job_key')`
	return d.w.transact(ctx, func(tx any) error {
		var n int
		s, err := d.In(ctx, tx)
		claim := &watchedClaim{Statements: s}
		count := func() error { return tx.(pgx.Tx).QueryRow(ctx, reads, n).Scan(&n) }
		err = errors.Join(err, execIn(ctx, tx, queries.PlanRead), count(), f(claim), count())
		d.mu.Lock()
		defer d.mu.Unlock()
		if err == nil && claim.started {
			d.fewest = min(d.fewest, n)
		}
		return err
	})
}

type watchedClaim struct {
	jobstore.Statements
	started bool
}

func (w *watchedClaim) Start(
	ctx context.Context, c jobstore.Claim, seqs []int64,
) ([]jobstore.Claimed, error) {
	w.started = true
	return w.Statements.Start(ctx, c, seqs)
}

// Some claims read from the start, depending on the clock, so the test looks at the cheapest.
func TestOrderedClaimsSkipJobsThatAnOldSnapshotKeeps(t *testing.T) {
	t.Parallel()
	w, ctx := newWorld(t, "postgresql"), t.Context()
	old, err := open(t, w.url).db.BeginTx(ctx, nil)
	w.must(err)
	defer func() { _ = old.Rollback() }()
	w.must(execIn(ctx, old, "SELECT count(*) FROM job"))
	w.exec(`INSERT INTO job (id, queue, type, version, payload, key, state, available_at)
		SELECT gen_random_uuid(), 'chores', 't', 1, '', 'old' || n, s.state, now() + s.ahead
		FROM generate_series(1, 1000) AS n, (VALUES ('running', interval '30 s'),
			('ready', interval '0'), ('ended', interval '0')) AS s(state, ahead)`)
	w.exec("DELETE FROM job")
	for range 30 {
		w.enqueue(events.ChoreCallV1{})
	}
	w.exec("UPDATE job SET key = seq")
	db := &meteredDB{DB: parts.Of(w.store).Jobs, w: w, fewest: 1000}
	q := w.chores(nil)
	q.Limit = 2
	r, err := jobs.NewRunner(meteredStore{w.store, db}, jobs.Config{}, q)
	w.must(err)
	servicetest.Go(t, r.Run)
	w.await("SELECT count(*) FROM effect", 30)
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.fewest > 200 {
		t.Errorf("every claim read at least %d index entries, want at most 200", db.fewest)
	}
}

func TestLimitCountsJobsOfAnOlderRunnerWithAShorterLease(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "postgresql")
	q := w.chores(nil)
	q.Limit = 1
	r, err := jobs.NewRunner(w.store, jobs.Config{Lease: 24 * time.Hour}, q)
	w.must(err)
	_, err = r.RunOnce(t.Context())
	w.must(err)
	w.enqueue(events.ChoreCallV1{}, events.ChoreCallV1{})
	w.exec(`UPDATE job SET state = 'running', available_at = now() + interval '1 hour'
		WHERE seq = 1`)
	stats, err := r.RunOnce(t.Context())
	w.must(err)
	w.want("jobs beyond the limit", stats.Done, 0)
}

func TestMySQLClaimsReadLittleOfABacklog(t *testing.T) {
	t.Parallel()
	w, ctx := newWorld(t, "mysql"), t.Context()
	w.exec(`INSERT INTO job (id, queue, type, version, job.key, payload, state)
		SELECT UNHEX(LEFT(SHA2(CONCAT(a.n, ' ', b.n), 256), 32)), 'q', 't', 1, CONCAT('k', b.n), '',
			IF(a.n < 500, 'blocked', 'ready')
		FROM job_lock a, job_lock b WHERE b.n BETWEEN 1 AND 3 ORDER BY a.n`)
	w.exec("ANALYZE TABLE job")
	w.must(w.transact(ctx, func(tx any) error {
		s, err := parts.Of(w.store).Jobs.In(ctx, tx)
		w.must(err)
		before := w.mysqlReads(tx)
		check := func(_ any, err error) {
			t.Helper()
			after := w.mysqlReads(tx)
			if after-before > 100 || err != nil {
				t.Errorf("got %d rows and %v, want at most 100 rows", after-before, err)
			}
			before = after
		}
		c := jobstore.Claim{Queue: "q", Priority: 3, Types: []string{"t@1"}, Limit: 8}
		check(s.Candidates(ctx, c))
		check(s.Heads(ctx, "q", []jobstore.Ref{{Key: "k1"}}))
		check(s.Heads(ctx, "q", []jobstore.Ref{{Key: "k1"}, {Key: "k2"}, {Key: "other"}}))
		check(s.Editor().Next(ctx, jobstore.KeyScan{Queue: "q", Key: "k1", After: 900}))
		check(s.Seeker().Keys(ctx, "q", "k1", 16))
		check(s.Seeker().Startable(ctx, c, []int64{2000, 2001}))
		c.After, err = s.Seeker().LastReady(ctx, "q", "k1")
		check(nil, err)
		check(s.Candidates(ctx, c))
		return nil
	}))
}

// mysqlReads returns how many steps along an index the session has taken.
func (w *world) mysqlReads(tx any) (total int) {
	counters := []string{"Handler_read_next", "Handler_read_prev", "Handler_icp_attempts"}
	for _, name := range counters {
		var n int
		row := tx.(*sql.Tx).QueryRowContext(w.t.Context(), "SHOW SESSION STATUS LIKE '"+name+"'")
		if err := row.Scan(&name, &n); !errors.Is(err, sql.ErrNoRows) { // only MariaDB has the last
			w.must(err)
		}
		total += n
	}
	return total
}
