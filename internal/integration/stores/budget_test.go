package stores_test

import (
	"context"
	"database/sql"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/outboxgen/outboxgen/internal/eventually"
	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
	outboxpostgres "github.com/outboxgen/outboxgen/runtime/stores/postgres"
)

// The handlers take every connection that they can get, and give up on more than a pool can hold.
// They outlast the default lease, since a stalled process could miss a short one.
func TestJobsThatExhaustTheBudgetKeepTheirLeases(t *testing.T) {
	const lease = 30 * time.Second
	w, names := newWorld(t, engines["schemas"]), []string{"a", "b", "c", "d", "e", "f", "g", "h"}
	var pools sync.Map // by store
	w.open = func(db *stores.Database) (service.Store, error) {
		pool, err := outboxpostgres.Pool(db)
		if err != nil {
			return nil, err
		}
		pools.Store(db.Name, pool)
		return postgres.NewStore(pool), nil
	}
	var starts atomic.Int32
	allStarted := make(chan struct{})
	finished, finish := context.WithCancel(t.Context())
	w.before = func(ctx context.Context, store, _ string) error {
		if int(starts.Add(1)) == len(names) {
			close(allStarted)
		}
		select {
		case <-allStarted:
		case <-ctx.Done():
		}
		pool, _ := pools.Load(store)
		for finished.Err() == nil && ctx.Err() == nil {
			limited, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
			if conn, err := pool.(*pgxpool.Pool).Acquire(limited); err == nil {
				defer conn.Release()
			}
			cancel()
		}
		return ctx.Err()
	}
	for _, l := range w.add(names...) {
		w.must(w.job(t.Context(), w.outside(l), 1))
	}
	db, err := sql.Open(w.driver, w.database())
	w.must(err)
	defer func() { _ = db.Close() }()
	leaseEnd := func(store string) (end time.Time) {
		w.must(db.QueryRow(`SELECT available_at FROM "Of-` + store + `".job`).Scan(&end))
		return end
	}
	r := w.start(func(c *service.Config) {
		c.Stores.Connections, c.Jobs.Timeout = 16, time.Hour
	})
	eventually.Receive(w, "all jobs to start", allStarted)
	claimed := map[string]time.Time{}
	for _, name := range names {
		claimed[name] = leaseEnd(name)
	}
	r.awaitGauge(metrics.StoreFailing, 1, "(connections)")
	for _, name := range names {
		eventually.True(w, "a renewal after the first lease in "+name, func() bool {
			return leaseEnd(name).Sub(claimed[name]) >= lease || int(starts.Load()) > len(names)
		})
	}
	finish()
	for _, name := range names {
		w.await(name, "job", 1)
	}
	if got := int(starts.Load()); got != len(names) {
		t.Errorf("%d jobs started %d times", len(names), got)
	}
}
