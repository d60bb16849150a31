package stores_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
	outboxpostgres "github.com/outboxgen/outboxgen/runtime/stores/postgres"
)

// The handlers take every connection that they can get, and give up on more than a pool can hold.
func TestJobsThatExhaustTheBudgetKeepTheirLeases(t *testing.T) {
	const lease = 9 * time.Second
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
	var starts, outlasted atomic.Int32
	finished, finish := context.WithCancel(t.Context())
	w.before = func(ctx context.Context, store, _ string) error {
		starts.Add(1)
		w.until("all jobs", func() bool { return int(starts.Load()) >= len(names) })
		defer time.AfterFunc(lease*3/2, func() { outlasted.Add(1) }).Stop()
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
	r := w.start(func(c *service.Config) { c.Stores.Connections, c.Jobs.Lease = 16, lease })
	w.until("several renewals", func() bool {
		return int(outlasted.Load()) == len(names) || int(starts.Load()) > len(names)
	})
	r.awaitGauge(metrics.StoreFailing, 1, "(connections)")
	finish()
	for _, name := range names {
		w.await(name, "job", 1)
	}
	if got := int(starts.Load()); got != len(names) {
		t.Errorf("%d jobs started %d times", len(names), got)
	}
}
