//go:build servers

package databasesql_test

import (
	"context"
	"database/sql"
	"slices"
	"testing"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	"github.com/outboxgen/outboxgen/internal/integration/database/storetest"
	"github.com/outboxgen/outboxgen/internal/integration/feature/jobtest"
	"github.com/outboxgen/outboxgen/internal/testutil/storesuite"
	"github.com/outboxgen/outboxgen/internal/testutil/tier"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// share divides a suite's cases among the drivers, which send the same SQL.
func (r route) share(t *testing.T) {
	if drivers := []string{"pgx", "postgres", "pg"}; !r.pooler {
		tier.Share(t, slices.Index(drivers, r.driver), len(drivers))
	}
}

func TestServersStoreConforms(t *testing.T) {
	each(t, func(t *testing.T, r route) {
		r.share(t)
		open := func(t *testing.T) storesuite.Harness {
			w := r.create(t)
			if r.driver != "pgx" {
				w.store.SetListenURL(w.url)
			}
			begin := func(ctx context.Context) (storesuite.Tx, error) {
				tx, err := w.db.BeginTx(context.WithoutCancel(ctx), nil)
				return producer{tx, w.store}, err
			}
			return storesuite.Harness{Store: w.store, Begin: begin}
		}
		storesuite.TestStore(t, open)
		storesuite.TestStorePolicies(t, open)
		storetest.TestMixedEnqueues(t, open)
		storesuite.TestOperator(t, open)
		storesuite.TestRetention(t, open)
		storesuite.TestStoreOverlap(t, open)
	}, direct, bun)
}

func TestServersInboxConforms(t *testing.T) {
	each(t, func(t *testing.T, r route) {
		r.share(t)
		open := func(t *testing.T) storesuite.InboxHarness[*sql.Tx] {
			s := r.create(t).store
			return storesuite.InboxHarness[*sql.Tx]{
				Store: s, Outbox: s,
				Enqueue: func(ctx context.Context, tx *sql.Tx, e outboxtest.Event,
					opts ...outbox.EnqueueOption) (outbox.ID, error) {
					return s.EnqueueVersions(ctx, tx, convert(e), opts...)
				},
				Break: func(tx *sql.Tx) { _, _ = tx.Exec(terminate) },
			}
		}
		storesuite.TestInbox(t, open)
		storesuite.TestDeadInbox(t, open)
		storesuite.TestWaitingInbox(t, open)
		storesuite.TestInboxOverlap(t, open)
		storesuite.TestDeadInboxOverlap(t, open)
		storesuite.TestEnqueued(t, open)
		storesuite.TestEnqueuedOverlap(t, open)
	}, direct, bun)
}

func TestServersEndpointsConform(t *testing.T) {
	each(t, func(t *testing.T, r route) {
		storesuite.TestIdempotency(t, func(t *testing.T) storesuite.KeyDatabase[*sql.Tx] {
			w := r.create(t, serializable)
			return storesuite.KeyDatabase[*sql.Tx]{
				DB: w.db, Exec: execIn,
				NewStore: func() storage.Store { return w.connect(3).store },
			}
		})
	}, direct, bun)
}

func TestServersJobsConform(t *testing.T) {
	each(t, func(t *testing.T, r route) {
		r.share(t)
		open := func(t *testing.T) storesuite.JobHarness {
			w := r.create(t, serializable)
			return storesuite.JobHarness{
				Integers: w.integers,
				Transact: func(ctx context.Context, f func(any) error) error {
					return w.transact(ctx, func(tx *sql.Tx) error { return f(tx) })
				},
				Exec: func(ctx context.Context, tx any, statement string) error {
					return execIn(ctx, tx.(*sql.Tx), statement)
				},
				NewStore: func() (jobs.Store, func() func()) {
					other := w.connect(7)
					return jobtest.Unhurried(other.store), other.fill
				},
			}
		}
		storesuite.TestJobs(t, open)
		storesuite.TestJobsOverlap(t, open)
	}, direct, bun)
}

// fill takes connections until the pool has none left.
func (w *world) fill() (release func()) {
	return jobtest.Fill(w.Context(), w.store, w.db, w.db.Stats().MaxOpenConnections)
}

type producer struct {
	tx    *sql.Tx
	store *events.Store
}

func (p producer) Commit(context.Context) error   { return p.tx.Commit() }
func (p producer) Rollback(context.Context) error { return p.tx.Rollback() }

func (p producer) Enqueue(
	ctx context.Context, list []outbox.Event, opts ...outbox.EnqueueOption,
) ([]outbox.ID, error) {
	if len(list) != 1 {
		return p.store.Enqueue(ctx, p.tx, convert(list...)...)
	}
	id, err := p.store.EnqueueVersions(ctx, p.tx, convert(list...), opts...)
	return []outbox.ID{id}, err
}

func convert(list ...outbox.Event) []events.Event {
	converted := make([]events.Event, len(list))
	for i, e := range list {
		switch e := e.(type) {
		case storesuite.StrictEvent:
			converted[i] = events.StrictHappenedV1(e)
		case storesuite.LooseEvent:
			converted[i] = events.LooseHappenedV1(e)
		case storesuite.BriefEvent:
			converted[i] = events.BriefHappenedV1(e)
		case outboxtest.Event:
			if converted[i] = events.ThingHappenedV1(e); e.Entity == "" {
				converted[i] = events.StrayHappenedV1(e)
			}
		}
	}
	return converted
}
