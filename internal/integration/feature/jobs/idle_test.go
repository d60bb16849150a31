//go:build servers

package jobs_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/storequeries"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// probed is a PostgreSQL store that counts the calls with which a runner looks for work.
type probed struct {
	*events.Store
	delay time.Duration // of a full probe

	shared, full, own, scans atomic.Int64
}

func (p *probed) Parts() storage.Parts {
	return storetest.WithJobs(p.Store, probedDB{parts.Of(p.Store).Jobs, p})
}

type probedDB struct {
	jobstore.DB
	p *probed
}

func (d probedDB) Probe(ctx context.Context, all []jobstore.Probe) ([]jobstore.Hit, error) {
	full := all[0].From < -time.Hour
	if full {
		time.Sleep(d.p.delay)
	}
	switch {
	case len(all) > 4:
		defer d.p.shared.Add(1)
	case full:
		d.p.full.Add(1)
		fallthrough
	default:
		d.p.own.Add(1)
	}
	return d.DB.Probe(ctx, all)
}

func (d probedDB) Due(ctx context.Context, s jobstore.Scan) ([]jobstore.Ref, error) {
	d.p.scans.Add(1)
	return d.DB.Due(ctx, s)
}

func (w *world) probed(delay time.Duration) *probed {
	p := &probed{Store: w.store.(*events.Store), delay: delay}
	w.store = p
	return p
}

// awaitIdle waits until several shared probes have been the runner's only look for work.
func (w *world) awaitIdle(p *probed) {
	w.t.Helper()
	others, since := int64(-1), int64(0)
	eventually.Succeeds(w.t, func() error {
		if n := p.own.Load() + p.scans.Load(); n != others {
			others, since = n, p.shared.Load()
		}
		if p.shared.Load() < since+5 {
			return fmt.Errorf("queues still poll: %d calls so far", others)
		}
		return nil
	})
}

func TestIdleQueuesShareOneProbe(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "postgresql")
	queues := []jobs.Queue{w.chores(nil)}
	for n := range 9 {
		queues = append(queues, jobs.Queue{Name: fmt.Sprint("idle", n), DeadRetention: time.Hour})
	}
	p := w.probed(0)
	w.start(jobs.Config{PollInterval: 50 * time.Millisecond}, queues...)
	w.awaitIdle(p)
	// Nothing wakes the runner for this job, or for the rows that upkeep must delete.
	w.must(w.transact(t.Context(), func(tx any) error {
		_, err := jobs.Enqueue(t.Context(), new(events.Store), tx, events.ChoreWriteV1{N: 1})
		return err
	}))
	w.exec(`INSERT INTO job (id, queue, type, version, state, payload, available_at)
		SELECT gen_random_uuid(), 'idle8', 't', 1, s, '', now() - interval '2 hours'
		FROM unnest(ARRAY['done', 'dead']) s`)
	w.await("SELECT n FROM effect", 1)
	w.await("SELECT seq FROM job")
	w.awaitIdle(p)
}

func TestSlowFullProbesDelayNoJobAndMissNone(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "postgresql")
	queue := w.chores(nil)
	p := w.probed(30 * time.Millisecond)
	w.start(jobs.Config{PollInterval: 50 * time.Millisecond}, queue)
	w.awaitIdle(p)
	full := p.full.Load()
	w.enqueue(events.ChoreWriteV1{N: 1})
	w.await("SELECT n FROM effect", 1)
	w.must(w.transact(t.Context(), func(tx any) error { // as if it had been open for long
		_, err := jobs.Enqueue(t.Context(), w.store, tx, events.ChoreWriteV1{N: 2})
		w.must(err)
		return execIn(t.Context(), tx, "UPDATE job SET available_at = now() - interval '1 hour'")
	}))
	w.await("SELECT n FROM effect ORDER BY n", 1, 2)
	w.want("full probes by the queue", p.full.Load()-full, 0)
}

func TestShortProbeSkipsJobsThatAnOldSnapshotKeeps(t *testing.T) {
	t.Parallel()
	w, ctx := newWorld(t, "postgresql"), t.Context()
	w.exec(`INSERT INTO job (id, queue, type, version, payload, available_at)
		SELECT gen_random_uuid(), 'q', 't', 1, '', now() - interval '1 minute'
		FROM generate_series(1, 10000)`)
	old, err := w.db.BeginTx(ctx, nil)
	w.must(err)
	defer func() { _ = old.Rollback() }()
	w.must(execIn(ctx, old, "SELECT count(*) FROM job"))
	w.exec("DELETE FROM job")
	pages := func(back time.Duration) (n int) {
		w.must(w.transact(ctx, func(own any) error {
			const fetched = `SELECT sum(pg_stat_get_xact_blocks_fetched(oid)) - $1 FROM pg_class
				WHERE relname LIKE 'job%'`
			tx := own.(pgx.Tx)
			w.must(execIn(ctx, tx, queries.PlanRead))
			w.must(tx.QueryRow(ctx, fetched, 0).Scan(&n))
			statements := storequeries.Postgres(t, "../../../fixtures/postgresql/payments")
			_, err := queries.New(tx, statements).ProbeJobs(ctx, queries.ProbeJobsParams{
				Queues: []string{"q", "q"}, States: []string{"ready", "ready"},
				Priorities: []int32{3, 1 << 30},
				FromsUs:    []int64{-back.Microseconds(), 0}, TosUs: []int64{0, 0},
			})
			w.must(err)
			return tx.QueryRow(ctx, fetched, n).Scan(&n)
		}))
		return n
	}
	if full, short := pages(time.Hour), pages(7*time.Second); full < 100 || short > 20 {
		t.Errorf("got %d pages for a full probe and %d for a short one, want at least 100 and at "+
			"most 20", full, short)
	}
}

// It runs apart from other tests, since an enqueue on an older store makes every handler ring.
func TestHandlersRingOnlyAfterCommittingAnEnqueue(t *testing.T) {
	for _, engine := range []string{"postgresql", "mysql", "sqlite"} {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			newWorld(t, engine).checkRings()
		})
	}
}

func (w *world) checkRings() {
	rings, stop := parts.Of(w.store).Doorbell.Wait()
	defer stop()
	var early bool
	queue := w.chores(func(ctx context.Context, tx any, n int64) (err error) {
		if n == 2 {
			_, err = jobs.Enqueue(ctx, w.store, tx, events.ReceiptSendV1{ChargeID: outbox.ID{1}})
			early = len(rings) > 0
		}
		return err
	})
	r, err := jobs.NewRunner(w.store, jobs.Config{}, queue)
	w.must(err)
	for n, want := range []int{0, 1} {
		w.enqueue(events.ChoreWriteV1{N: int64(n + 1)})
		<-rings
		stats, err := r.RunOnce(w.t.Context())
		w.must(err)
		w.want("done jobs and rings", []int{int(stats.Done), len(rings)}, []int{1, want})
	}
	w.want("a ring before the commit", early, false)
}
