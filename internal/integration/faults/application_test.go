//go:build unix && servers

package faults_test

import (
	"context"
	"database/sql"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	_ "modernc.org/sqlite" // the driver "sqlite"

	pg "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	file "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/login/pglogin"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// application is the generated code on one database.
type application struct {
	store    storage.Store
	witness  inbox.Handler
	transact func(ctx context.Context, f func(tx transaction) error) error
	// steadfast: no transaction may fail, as the settings of docs/operations/databases.md promise
	// for SQLite.
	steadfast bool
	// timeout, unless it is zero, is the time after which one of a producer's goroutines cancels
	// its transaction, even during the commit.
	timeout time.Duration
	close   func()
}

// transaction is what the business does with its database, whatever that is.
type transaction interface {
	exec(ctx context.Context, query string, args ...any) error
	// number returns the one value that a query returns.
	number(ctx context.Context, query string, args ...any) (int64, error)
	// things enqueues the events of an entity with these numbers, and stray one without a key.
	things(ctx context.Context, entity string, from, to int64) ([]uuid.UUID, error)
	stray(ctx context.Context, entity string) (uuid.UUID, error)
}

// The names of the applications.
const (
	onPostgreSQL = "PostgreSQL"
	onSQLite     = "SQLite"
)

// applications holds the function that opens each application on a database.
var applications = map[string]func(ctx context.Context, database string) (application, error){
	onPostgreSQL: connectPostgres, onSQLite: openFile,
}

// batched handles the messages of a delivery in one transaction. The application on SQLite does not
// use it, because other writers would wait too long.
var batched = inbox.Config{Batch: 20}

// apply is the consumer. Only the inbox prevents that an effect happens twice.
func apply(ctx context.Context, tx transaction, id uuid.UUID, entity string) error {
	caused, err := tx.stray(ctx, entity)
	if err != nil {
		return err
	}
	return tx.exec(ctx, `INSERT INTO effect (event_id, caused) VALUES ($1, $2)`, id.String(),
		caused.String())
}

// pgTx is a transaction of PostgreSQL.
type pgTx struct {
	pgx.Tx
	store *pg.Store
	cause *pg.WitnessTx // nil in a producer
}

func (tx pgTx) exec(ctx context.Context, query string, args ...any) error {
	_, err := tx.Exec(ctx, query, args...)
	return err
}

func (tx pgTx) number(ctx context.Context, query string, args ...any) (n int64, err error) {
	err = tx.QueryRow(ctx, query, args...).Scan(&n)
	return n, err
}

func connectPostgres(context.Context, string) (application, error) {
	pool, err := pglogin.Config{Variable: envDatabase}.Pool()
	if err != nil {
		return application{}, err
	}
	store := pg.NewStore(pool)
	return application{
		store: store, close: pool.Close, timeout: 1500 * time.Millisecond,
		witness: pg.NewWitness(store, pgTx{store: store}).Configure(batched),
		transact: func(ctx context.Context, f func(tx transaction) error) error {
			return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
				return f(pgTx{Tx: tx, store: store})
			})
		},
	}, nil
}

func (tx pgTx) things(
	ctx context.Context, entity string, from, to int64,
) ([]uuid.UUID, error) {
	var list []pg.Event
	for n := from; n <= to; n++ {
		list = append(list, pg.ThingHappenedV1{Entity: entity, N: n})
	}
	return tx.store.Enqueue(ctx, tx.Tx, list...)
}

func (tx pgTx) stray(ctx context.Context, entity string) (uuid.UUID, error) {
	e := pg.StrayHappenedV1{Entity: entity}
	if tx.cause != nil {
		return tx.cause.EnqueueStrayHappenedV1(ctx, e)
	}
	return tx.store.EnqueueStrayHappenedV1(ctx, tx.Tx, e)
}

func (tx pgTx) HandleThingHappenedV1(
	ctx context.Context, w pg.WitnessTx, e pg.ThingHappenedV1,
) error {
	return apply(ctx, pgTx{w.Tx, tx.store, &w}, w.Message.ID, e.Entity)
}

// fileSettings are those that docs/operations/databases.md recommends.
const fileSettings = "?_txlock=immediate&_pragma=busy_timeout(10000)&_pragma=journal_mode(wal)" +
	"&_pragma=synchronous(full)"

type fileTx struct {
	*sql.Tx
	store *file.Store
	cause *file.WitnessTx
}

func openFile(_ context.Context, path string) (application, error) {
	pool, err := sql.Open("sqlite", "file:"+path+fileSettings)
	if err != nil {
		return application{}, err
	}
	store := file.NewStore(pool)
	return application{
		store: store, steadfast: true, close: func() { _ = pool.Close() },
		witness: file.NewWitness(store, fileTx{store: store}),
		transact: func(ctx context.Context, f func(tx transaction) error) error {
			return store.Transact(ctx, func(tx *sql.Tx) error {
				return f(fileTx{Tx: tx, store: store})
			})
		},
	}, nil
}

func (tx fileTx) exec(ctx context.Context, query string, args ...any) error {
	_, err := tx.ExecContext(ctx, query, args...)
	return err
}

func (tx fileTx) number(ctx context.Context, query string, args ...any) (n int64, err error) {
	err = tx.QueryRowContext(ctx, query, args...).Scan(&n)
	return n, err
}

func (tx fileTx) things(
	ctx context.Context, entity string, from, to int64,
) ([]uuid.UUID, error) {
	var list []file.Event
	for n := from; n <= to; n++ {
		list = append(list, file.ThingHappenedV1{Entity: entity, N: n})
	}
	return tx.store.Enqueue(ctx, tx.Tx, list...)
}

func (tx fileTx) stray(ctx context.Context, entity string) (uuid.UUID, error) {
	e := file.StrayHappenedV1{Entity: entity}
	if tx.cause != nil {
		return tx.cause.EnqueueStrayHappenedV1(ctx, e)
	}
	return tx.store.EnqueueStrayHappenedV1(ctx, tx.Tx, e)
}

func (tx fileTx) HandleThingHappenedV1(
	ctx context.Context, w file.WitnessTx, e file.ThingHappenedV1,
) error {
	return apply(ctx, fileTx{w.Tx, tx.store, &w}, w.Message.ID, e.Entity)
}
