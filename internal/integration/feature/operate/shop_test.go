//go:build servers

package operate_test

import (
	"context"
	"database/sql"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/pressly/goose/v3"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/migrate"
	mysql "github.com/outboxgen/outboxgen/internal/fixtures/mysql/personal/events"
	postgresql "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/personal/events"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/personal/events"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	services "github.com/outboxgen/outboxgen/runtime/service"
)

// shop is a service whose catalogue has every feature: retention, reconciliation, personal data, a
// consumer, a unique job and an endpoint.
type shop struct {
	store    services.Store
	handlers binding.Set
	db       *sql.DB
	url      string // only on PostgreSQL
	prefix   string // of the tables
	// place commits an event of the key "a", which the consumer witness handles.
	place func(context.Context, ...outbox.EnqueueOption) (outbox.ID, error)
}

var shops = map[string]func(*testing.T) shop{
	"PostgreSQL": func(t *testing.T) shop {
		return shopOnPostgreSQL(t, postgresenv.Migrated(t, postgresqlShopSchema).URL)
	},
	"MySQL": func(t *testing.T) shop {
		return shopOnMySQL(mysqlenv.Migrated(t, mysqlShopSchema).Open(t))
	},
	"SQLite": shopOnSQLite,
}

// These schemas include the tables with which events are reconciled.
var (
	postgresqlShopSchema = fixtures.Schema("postgresql/personal") + `;
		CREATE TABLE charges (id uuid, created_at timestamptz);
		CREATE TABLE "order" ("Order Number" text, "when" timestamptz)`
	mysqlShopSchema = fixtures.Schema("mysql/personal") +
		"CREATE TABLE charges (id char(36), created_at datetime);\n" +
		"CREATE TABLE `order` (`Order Number` text, `when` datetime)"
)

func shopOnPostgreSQL(t *testing.T, url string) shop {
	pool, err := pgxpool.New(t.Context(), url+"&pool_max_conns=16")
	must(t, err)
	t.Cleanup(pool.Close)

	s, h := postgresql.NewStore(pool), postgresqlShop{}
	return shop{
		store: s, db: stdlib.OpenDBFromPool(pool), url: url,
		handlers: postgresql.Handlers{Witness: h, Default: h, API: h}.Bind(s),
		place: placeWith[pgx.Tx](s, s.EnqueueOrderPlacedV2,
			postgresql.OrderPlacedV2{Shop: "a", CustomerID: uuid.New()}),
	}
}

func shopOnMySQL(db *sql.DB) shop {
	s, h := mysql.NewStore(db), mysqlShop{}
	return shop{
		store: s, db: db, prefix: "app_",
		handlers: mysql.Handlers{Witness: h, Default: h, API: h}.Bind(s),
		place: placeWith[*sql.Tx](s, s.EnqueueOrderPlacedV2,
			mysql.OrderPlacedV2{Shop: "a", CustomerID: uuid.New()}),
	}
}

func shopOnSQLite(t *testing.T) shop {
	file := filepath.Join(t.TempDir(), "test.db")
	db, err := sql.Open("sqlite", "file:"+file+"?_txlock=immediate"+
		"&_pragma=busy_timeout(60000)&_pragma=journal_mode(wal)&_pragma=synchronous(full)")
	must(t, err)
	t.Cleanup(func() { _ = db.Close() })
	migrations := os.DirFS("../../../fixtures/sqlite/personal/migrations")
	must(t, migrate.Up(t.Context(), goose.DialectSQLite3, db, migrations))
	_, err = db.Exec(`CREATE TABLE charges (id, created_at);
		CREATE TABLE "order" ("Order Number", "when")`)
	must(t, err)

	s, h := sqlite.NewStore(db), sqliteShop{}
	return shop{
		store: s, db: db, prefix: "app_",
		handlers: sqlite.Handlers{Witness: h, Default: h, API: h}.Bind(s),
		place: placeWith[*sql.Tx](s, s.EnqueueOrderPlacedV2,
			sqlite.OrderPlacedV2{Shop: "a", CustomerID: uuid.New()}),
	}
}

func placeWith[Tx, E any](
	store interface {
		Transact(context.Context, func(Tx) error) error
	},
	enqueue func(context.Context, Tx, E, ...outbox.EnqueueOption) (outbox.ID, error), event E,
) func(context.Context, ...outbox.EnqueueOption) (outbox.ID, error) {
	return func(ctx context.Context, options ...outbox.EnqueueOption) (id outbox.ID, err error) {
		err = store.Transact(ctx, func(tx Tx) (err error) {
			id, err = enqueue(ctx, tx, event, options...)
			return err
		})
		return id, err
	}
}

func (s shop) count(t *testing.T, table string) (n int) {
	must(t, s.db.QueryRow("SELECT count(*) FROM "+s.prefix+table).Scan(&n))
	return n
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The handlers embed their interfaces for the events that no test sends.

type postgresqlShop struct{ postgresql.WitnessConsumer }

func (postgresqlShop) HandleOrderPlacedV2(
	context.Context, postgresql.WitnessTx, postgresql.OrderPlacedV2,
) error {
	return nil
}

func (postgresqlShop) ReceiptRequest(
	_ context.Context, _ postgresql.ReceiptRequestTx, r postgresql.ReceiptRequestRequest,
) (postgresql.ReceiptSendV1, error) {
	return postgresql.ReceiptSendV1(r), nil
}

func (postgresqlShop) RunReceiptSendV1(
	ctx context.Context, job postgresql.ReceiptSendJob, _ postgresql.ReceiptSendV1,
) error {
	return job.Complete(ctx, func(postgresql.ReceiptSendTx) (postgresql.ReceiptSendResult, error) {
		return postgresql.ReceiptSendResult{}, nil
	})
}

type mysqlShop struct{ mysql.WitnessConsumer }

func (mysqlShop) HandleOrderPlacedV2(
	context.Context, mysql.WitnessTx, mysql.OrderPlacedV2,
) error {
	return nil
}

func (mysqlShop) ReceiptRequest(
	_ context.Context, _ mysql.ReceiptRequestTx, r mysql.ReceiptRequestRequest,
) (mysql.ReceiptSendV1, error) {
	return mysql.ReceiptSendV1(r), nil
}

func (mysqlShop) RunReceiptSendV1(
	ctx context.Context, job mysql.ReceiptSendJob, _ mysql.ReceiptSendV1,
) error {
	return job.Complete(ctx, func(mysql.ReceiptSendTx) (mysql.ReceiptSendResult, error) {
		return mysql.ReceiptSendResult{}, nil
	})
}

type sqliteShop struct{ sqlite.WitnessConsumer }

func (sqliteShop) HandleOrderPlacedV2(
	context.Context, sqlite.WitnessTx, sqlite.OrderPlacedV2,
) error {
	return nil
}

func (sqliteShop) ReceiptRequest(
	_ context.Context, _ sqlite.ReceiptRequestTx, r sqlite.ReceiptRequestRequest,
) (sqlite.ReceiptSendV1, error) {
	return sqlite.ReceiptSendV1(r), nil
}

func (sqliteShop) RunReceiptSendV1(
	ctx context.Context, job sqlite.ReceiptSendJob, _ sqlite.ReceiptSendV1,
) error {
	return job.Complete(ctx, func(sqlite.ReceiptSendTx) (sqlite.ReceiptSendResult, error) {
		return sqlite.ReceiptSendResult{}, nil
	})
}
