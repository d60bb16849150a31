//go:build servers

package jobs_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestHandlerMayChangeItsRoleAndSearchPath(t *testing.T) {
	t.Parallel()
	for _, engine := range []string{"postgresql", "pgbouncer"} {
		w := newWorld(t, engine)
		w.exec(`CREATE SCHEMA tenant; CREATE TABLE tenant.effect (n bigint);
			GRANT ALL ON SCHEMA tenant TO PUBLIC; GRANT ALL ON tenant.effect TO PUBLIC`)
		q := w.chores(func(ctx context.Context, tx any, n int64) error {
			return execIn(ctx, tx, []string{
				"SET LOCAL search_path = tenant",
				"SET LOCAL search_path = tenant; SET LOCAL ROLE pg_monitor",
				"SET search_path = tenant; SET ROLE pg_monitor",
				"SELECT",
			}[n%4])
		})
		q.Workers = 1
		for n := range int64(8) {
			if w.enqueue(events.ChoreWriteV1{N: n}); n == 3 {
				w.exec("UPDATE job SET retention_us = 1000000")
			}
		}
		w.want(engine, jobstest.Drain(t, w.store, q), jobs.Stats{Done: 8})
		w.await("SELECT n FROM public.effect ORDER BY n", 3, 7)
	}
}

func TestPoolKeepsTheSearchPathThatItsHookSet(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "postgresql")
	w.enqueue(events.ChoreWriteV1{}, events.ChoreWriteV1{})
	w.exec(`ALTER SCHEMA public RENAME TO "it's"`)
	config, err := pgxpool.ParseConfig(w.url + "&pool_max_conns=1")
	w.must(err)
	config.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, `SET search_path = "it's"`)
		return err
	}
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	w.must(err)
	defer pool.Close()
	w.want("outcomes", jobstest.Drain(t, events.NewStore(pool), w.chores(nil)), jobs.Stats{Done: 2})
}

func TestLostConnectionIsChargedOnlyIfItRepeats(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "postgresql")
	w.enqueue(events.ChoreWriteV1{})
	r := w.start(jobs.Config{MaxAttempts: 1},
		w.chores(func(ctx context.Context, tx any, _ int64) error {
			return execIn(ctx, tx, "SELECT pg_terminate_backend(pg_backend_pid())")
		}))
	w.await("SELECT attempts FROM job WHERE state = 'dead'", 1)
	w.want("uncharged attempts", r.Stats().Released, 3)
}

func TestSwallowedStatementErrorFailsTheJob(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "postgresql")
	w.enqueue(events.ChoreWriteV1{})
	q := w.chores(nil)
	q.Routes[1].RunTx = func(ctx context.Context, tx any, _ jobs.Info, _ jobs.Args) (any, error) {
		_ = execIn(ctx, tx, "SELECT 1/0")
		return nil, nil
	}
	w.start(jobs.Config{MaxAttempts: 2}, q)
	w.await("SELECT attempts FROM job WHERE state = 'dead'", 2)
}

func TestRunnerNeedsRightsOnlyOnJobTables(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "postgresql")
	w.exec(`GRANT SELECT, INSERT, UPDATE, DELETE ON job, job_control, job_hold TO pg_monitor;
		ALTER TABLE outbox ENABLE ROW LEVEL SECURITY`)
	r, err := jobs.NewRunner(open(t, w.url+"&role=pg_monitor").store, jobs.Config{}, w.chores(nil))
	w.must(err)
	_, err = r.RunOnce(t.Context())
	w.must(err)
}

func TestRunnerRefusesUnusableTables(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "postgresql")
	w.exec(`GRANT ALL ON ALL TABLES IN SCHEMA public TO PUBLIC;
		GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO PUBLIC`)
	r, err := jobs.NewRunner(open(t, w.url+"&role=pg_monitor").store, jobs.Config{}, w.chores(nil))
	w.must(err)
	for i, change := range []string{
		"ALTER TABLE job ENABLE ROW LEVEL SECURITY", "CREATE POLICY runners ON job USING (true)",
		"DROP TABLE job; DELETE FROM outbox_schema WHERE feature = 'jobs'",
	} {
		w.exec(change)
		_, err := r.RunOnce(t.Context())
		w.want(fmt.Sprint(change, ": ", err), errors.Is(err, outbox.ErrUnusable), i != 1)
	}
}

func TestDatabaseCrashLeavesEachEffectOnce(t *testing.T) {
	t.Parallel()
	server := postgresenv.StartPrivate(t, postgresenv.Config{Durable: true})
	db, err := server.CreateDatabase(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	w := open(t, db.URL)
	w.migrate("postgresql")
	var all []jobs.Args
	for n := range int64(200) {
		all = append(all, events.ChoreWriteV1{N: n})
	}
	w.enqueue(all...)
	halfway, reached := context.WithCancel(t.Context())
	defer reached()
	w.start(jobs.Config{Lease: 2 * time.Second},
		w.chores(func(_ context.Context, _ any, n int64) error {
			if n == 50 {
				reached()
			}
			return nil
		}))
	eventually.Receive(t, "the 50th job", halfway.Done())
	w.must(server.Kill())
	w.must(server.Restart(t.Context()))
	w.await("SELECT seq FROM job")
	w.await("SELECT count(*) FROM effect UNION ALL SELECT count(DISTINCT n) FROM effect", 200, 200)
}

// The job table grows from nothing in seconds, long before its statistics follow.
func TestStatementsReadFewPagesWhateverTheStatistics(t *testing.T) {
	t.Parallel()
	const fill = `INSERT INTO job
			(id, queue, type, version, placed, state, key, payload, available_at)
		SELECT gen_random_uuid(), 'q', 't', 1, true, (ARRAY['ready', 'blocked', 'done'])[n % 3 + 1],
			'k' || n % 2, '', now() + (n - 30) * interval '1 hour' FROM generate_series(1, 30000) n`
	for _, steps := range [][]string{{fill}, {"VACUUM ANALYZE job", fill}, {fill, "ANALYZE job"}} {
		w := newWorld(t, "postgresql")
		for _, step := range steps {
			w.exec(step)
		}
		w.must(w.transact(t.Context(), func(tx any) error {
			w.checkPages(tx.(pgx.Tx))
			return nil
		}))
	}
}

func (w *world) checkPages(tx pgx.Tx) {
	ctx, before := w.t.Context(), 0
	s, err := parts.Of(w.store).Jobs.In(ctx, tx)
	w.must(errors.Join(err, execIn(ctx, tx, queries.PlanRead)))
	pages := func() (n int) {
		w.must(tx.QueryRow(ctx, `SELECT sum(pg_stat_get_xact_blocks_fetched(oid)) FROM pg_class
			WHERE relname LIKE 'job%'`).Scan(&n))
		n, before = n-before, n
		return n
	}
	pages()
	check := func(_ any, err error) {
		w.t.Helper()
		if n := pages(); n > 45 || err != nil {
			w.t.Errorf("got %d pages and %v, want at most 45 pages", n, err)
		}
	}
	c := jobstore.Claim{Queue: "q", Priority: 3, Types: []string{"t@1"}, Limit: 1}
	refs, ids := []jobstore.Ref{{Seq: 300}}, []outbox.ID{{1}}
	check(s.Candidates(ctx, c))
	check(s.Claim(ctx, c))
	check(s.Start(ctx, c, []int64{600}))
	check(s.Heads(ctx, "q", []jobstore.Ref{{Key: "k1"}, {Key: "other"}}))
	check(s.Seeker().Keys(ctx, "q", "k0", 16))
	check(s.Seeker().Startable(ctx, c, []int64{6, 9}))
	check(s.Seeker().LastReady(ctx, "q", "k0"))
	check(s.Seeker().StillRunning(ctx, []int64{600}))
	check(s.Due(ctx, jobstore.Scan{Queue: "q", State: jobstore.Done, Limit: 1000}))
	check(s.Move(ctx, refs, jobstore.Move{From: jobstore.Ready, To: jobstore.Dead}))
	check(s.Delete(ctx, refs, jobstore.Dead))
	check(s.Complete(ctx, refs[0]))
	check(s.Get(ctx, ids, true))
	check(s.List(ctx, jobstore.Page{Limit: 5}))
	check(s.Count(ctx, jobstore.Scan{Queue: "q", State: jobstore.Ready, Limit: 5}))
	check(s.NextQueue(ctx, "q"))
}
