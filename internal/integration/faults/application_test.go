//go:build unix && servers

package faults_test

import (
	"context"
	"database/sql"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	today "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	file "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
	former "github.com/outboxgen/outboxgen/internal/skew/generated1/plain/events"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/login/pglogin"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	_ "modernc.org/sqlite" // the driver "sqlite"
)

// application is the code of one release, on one database.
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

// The names of releases.
const (
	thisRelease   = "this release"
	formerRelease = "the former release"
	onSQLite      = "this release on SQLite"
)

// releases open the applications on a database.
var releases = map[string]func(ctx context.Context, database string) (application, error){
	thisRelease: openToday, formerRelease: openFormer, onSQLite: openFile,
}

// batched has what is delivered together handled together, by one of the releases. On SQLite,
// others would have to wait for long to write.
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

// pgTx is a transaction of PostgreSQL, for any release.
type pgTx struct{ pgx.Tx }

func (tx pgTx) exec(ctx context.Context, query string, args ...any) error {
	_, err := tx.Exec(ctx, query, args...)
	return err
}

func (tx pgTx) number(ctx context.Context, query string, args ...any) (n int64, err error) {
	err = tx.QueryRow(ctx, query, args...).Scan(&n)
	return n, err
}

type todayTx struct {
	pgTx
	store *today.Store
	cause *today.WitnessTx // nil in a producer
}

func openToday(context.Context, string) (application, error) {
	pool, err := pglogin.Config{Variable: envDatabase}.Pool()
	if err != nil {
		return application{}, err
	}
	store := today.NewStore(pool)
	return application{
		store: store, close: pool.Close, timeout: 1500 * time.Millisecond,
		witness: today.NewWitness(store, todayTx{store: store}).Configure(batched),
		transact: func(ctx context.Context, f func(tx transaction) error) error {
			return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
				return f(todayTx{pgTx: pgTx{tx}, store: store})
			})
		},
	}, nil
}

func (tx todayTx) things(
	ctx context.Context, entity string, from, to int64,
) ([]uuid.UUID, error) {
	var list []today.Event
	for n := from; n <= to; n++ {
		list = append(list, today.ThingHappenedV1{Entity: entity, N: n})
	}
	return tx.store.Enqueue(ctx, tx.Tx, list...)
}

func (tx todayTx) stray(ctx context.Context, entity string) (uuid.UUID, error) {
	e := today.StrayHappenedV1{Entity: entity}
	if tx.cause != nil {
		return tx.cause.EnqueueStrayHappenedV1(ctx, e)
	}
	return tx.store.EnqueueStrayHappenedV1(ctx, tx.Tx, e)
}

func (tx todayTx) HandleThingHappenedV1(
	ctx context.Context, w today.WitnessTx, e today.ThingHappenedV1,
) error {
	return apply(ctx, todayTx{pgTx{w.Tx}, tx.store, &w}, w.Message.ID, e.Entity)
}

// formerTx does the same with the code that an earlier release has generated.
type formerTx struct {
	pgTx
	store *former.Store
	cause *former.WitnessTx
}

func openFormer(context.Context, string) (application, error) {
	pool, err := pglogin.Config{Variable: envDatabase}.Pool()
	if err != nil {
		return application{}, err
	}
	store := former.NewStore(pool)
	return application{
		store: store, witness: former.NewWitness(store, formerTx{store: store}), close: pool.Close,
		transact: func(ctx context.Context, f func(tx transaction) error) error {
			return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
				return f(formerTx{pgTx: pgTx{tx}, store: store})
			})
		},
	}, nil
}

func (tx formerTx) things(
	ctx context.Context, entity string, from, to int64,
) ([]uuid.UUID, error) {
	var list []former.Event
	for n := from; n <= to; n++ {
		list = append(list, former.ThingHappenedV1{Entity: entity, N: n})
	}
	return tx.store.Enqueue(ctx, tx.Tx, list...)
}

func (tx formerTx) stray(ctx context.Context, entity string) (uuid.UUID, error) {
	e := former.StrayHappenedV1{Entity: entity}
	if tx.cause != nil {
		return tx.cause.EnqueueStrayHappenedV1(ctx, e)
	}
	return tx.store.EnqueueStrayHappenedV1(ctx, tx.Tx, e)
}

func (tx formerTx) HandleThingHappenedV1(
	ctx context.Context, w former.WitnessTx, e former.ThingHappenedV1,
) error {
	return apply(ctx, formerTx{pgTx{w.Tx}, tx.store, &w}, w.Message.ID, e.Entity)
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
