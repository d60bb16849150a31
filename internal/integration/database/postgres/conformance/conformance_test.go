// Package conformance runs the suites of outboxtest/conformance on generated stores and a real
// PostgreSQL: one store with the defaults, one with a schema, a prefix and a retention.
package conformance_test

import (
	"context"
	"os"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/outboxgen/outboxgen/internal/fixtures/migrate"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	prefixed "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/prefixed/events"
	"github.com/outboxgen/outboxgen/internal/integration/database/storetest"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/storesuite"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

func TestPlainStore(t *testing.T) {
	t.Parallel()
	storesuite.TestStore(t, plainStore)
	storesuite.TestStorePolicies(t, plainStore)
	storetest.TestMixedEnqueues(t, plainStore)
	storesuite.TestOperator(t, plainStore)
	storesuite.TestStoreOverlap(t, plainStore)
}

func plainStore(t *testing.T) storesuite.Harness {
	pool := openPlain(t)
	s := events.NewStore(pool)
	return harness(pool, s, func(tx pgx.Tx) storesuite.Tx { return plainTx{tx, s} })
}

func prefixedStore(t *testing.T) storesuite.Harness {
	pool := open(t, &prefixedTables)
	s := prefixed.NewStore(pool)
	return harness(pool, s, func(tx pgx.Tx) storesuite.Tx { return prefixedTx{tx, s} })
}

var plainTables = postgresenv.Template{
	Prepare: func(ctx context.Context, pool *pgxpool.Pool) error {
		return migrate.Plain(ctx, pool, os.DirFS(fixtures+"plain/migrations"))
	},
}

var prefixedTables = postgresenv.Template{
	Prepare: func(ctx context.Context, pool *pgxpool.Pool) error {
		return migrate.Goose(ctx, pool, os.DirFS(fixtures+"prefixed/migrations"))
	},
}

// open returns a pool on a database of the test's own, for tests that have many transactions open
// at once.
func open(t *testing.T, tables *postgresenv.Template) *pgxpool.Pool {
	t.Helper()
	config, err := pgxpool.ParseConfig(tables.New(t).URL)
	if err != nil {
		t.Fatal(err)
	}
	config.MaxConns = 50
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	return pool
}

// openPlain returns a database with the tables of the plain catalogue.
func openPlain(t *testing.T) *pgxpool.Pool {
	t.Helper()
	return open(t, &plainTables)
}

func harness(
	pool *pgxpool.Pool, store storesuite.Store, wrap func(pgx.Tx) storesuite.Tx,
) storesuite.Harness {
	return storesuite.Harness{
		Store: store,
		Begin: func(ctx context.Context) (storesuite.Tx, error) {
			tx, err := pool.Begin(ctx)
			return wrap(tx), err
		},
	}
}

type plainTx struct {
	pgx.Tx
	store *events.Store
}

func (tx plainTx) Enqueue(
	ctx context.Context, list []outbox.Event, opts ...outbox.EnqueueOption,
) ([]outbox.ID, error) {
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
			converted[i] = events.ThingHappenedV1(e)
			if e.Entity == "" {
				converted[i] = events.StrayHappenedV1(e)
			}
		}
	}
	if len(list) != 1 {
		return tx.store.Enqueue(ctx, tx, converted...)
	}
	id, err := tx.store.EnqueueVersions(ctx, tx, converted, opts...)
	return []outbox.ID{id}, err
}

type prefixedTx struct {
	pgx.Tx
	store *prefixed.Store
}

// Enqueue adds events to a batch, as if business statements were in it, too; a list of events is
// enqueued by one call instead.
func (tx prefixedTx) Enqueue(
	ctx context.Context, list []outbox.Event, opts ...outbox.EnqueueOption,
) ([]outbox.ID, error) {
	var batch pgx.Batch
	var ids []outbox.ID
	for _, e := range list {
		var id outbox.ID
		var err error
		switch e := e.(outboxtest.Event); {
		case e.Entity == "":
			id, err = tx.store.QueueStrayHappenedV1(ctx, &batch, prefixed.StrayHappenedV1(e),
				opts...)
		default:
			id, err = tx.store.QueueThingHappenedV1(ctx, &batch, prefixed.ThingHappenedV1(e),
				opts...)
		}
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, tx.SendBatch(ctx, &batch).Close()
}

const fixtures = "../../../../fixtures/postgresql/"
