//go:build servers

// Package handlers tests the handler's transaction: every kind of handler, on every engine and
// driver, against one table of cases.
package handlers_test

import (
	"context"
	"database/sql"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"
	"github.com/outboxgen/outboxgen/internal/fixtures"
	mysql "github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	pgsql "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/integration/database/mysql/watchedpool"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testenv/pgbouncerenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/memdir"
	_ "modernc.org/sqlite"
)

// engine is a database and a way of connecting to it.
type engine struct {
	family, driver, options string
	pooler, hooks           bool
}

var engines = map[string]engine{
	"pgx":            {family: "postgresql"},
	"pgx with hooks": {family: "postgresql", hooks: true},
	"pgx PgBouncer": {
		family: "postgresql", options: "&default_query_exec_mode=exec", pooler: true,
	},
	"stdlib": {family: "postgresql", driver: "pgx"},
	"pq PgBouncer": {
		family: "postgresql", driver: "postgres", options: "&binary_parameters=yes", pooler: true,
	},
	"mysql":         {family: "mysql", driver: "mysql"},
	"watched mysql": {family: "mysql", driver: watchedpool.Name},
	"sqlite":        {family: "sqlite", driver: "sqlite"},
}

const tables = `CREATE TABLE effect (n integer CHECK (n >= 0));
	CREATE TABLE account (id integer PRIMARY KEY, n integer);
	INSERT INTO account VALUES (1, 0), (2, 0)`

// database is a migrated database with a connection for the test's own statements.
type database struct {
	engine
	url string
	db  *sql.DB
}

func (e engine) create(t *testing.T) database {
	d := database{engine: e}
	switch e.family {
	case "mysql":
		d.url = mysqlenv.Migrated(t, fixtures.Schema("mysql/payments")+tables).DSN
		d.db = open(t, e.driver, d.url)
		return d
	case "sqlite":
		d.url = "file:" + filepath.Join(memdir.New(t), "db") + "?_txlock=immediate" +
			"&_pragma=busy_timeout(60000)&_pragma=journal_mode(wal)&_pragma=synchronous(full)"
		d.db = open(t, e.driver, d.url)
	default:
		d.url = postgresenv.New(t).URL
		d.db = open(t, "pgx", d.url)
	}
	fixture := e.family + "/payments"
	if e.family == "postgresql" && e.driver != "" {
		fixture = "postgresql/databasesql"
	}
	_, err := d.db.Exec(fixtures.Schema(fixture) + ";" + tables)
	if must(t, err); e.pooler {
		d.url = pgbouncerenv.New(t, d.url)
	}
	d.url += e.options
	return d
}

func open(t *testing.T, driver, url string) *sql.DB {
	db, err := sql.Open(driver, url)
	must(t, err)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// connect gives w a new store, whose pool has a number of connections.
func (w *world) connect(size int) {
	if w.driver == "" {
		config, err := pgxpool.ParseConfig(fmt.Sprint(w.url, "&pool_max_conns=", size))
		if must(w.T, err); w.hooks {
			config.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
				_, err := conn.Exec(ctx, "SET app.tenant = 'default'; SET app.region = 'west'")
				return err
			}
		}
		if w.wire != nil {
			config.ConnConfig.DialFunc = w.wire.DialContext
		}
		pool, err := pgxpool.NewWithConfig(w.Context(), config)
		must(w.T, err)
		w.Cleanup(pool.Close)
		s := postgres.NewStore(pool)
		use(w, s, s.EnqueueChargeCreatedV1, postgres.ChargeCreatedV1{ChargeID: uuid.New()})
		w.emitFor = emitter(s.EnqueueVersions, func(key uuid.UUID) postgres.Event {
			return strictPgx{postgres.ChargeCreatedV1{ChargeID: key}}
		})
		w.begin = func(ctx context.Context) (any, error) { return pool.Begin(ctx) }
		return
	}

	db := open(w.T, w.driver, w.url)
	if w.wire != nil {
		db = w.wire.open(w.T, w.driver, w.url)
	}
	db.SetMaxOpenConns(size)
	db.SetMaxIdleConns(size)
	w.begin = func(ctx context.Context) (any, error) { return db.BeginTx(ctx, nil) }
	switch w.family {
	case "mysql":
		s := mysql.NewStore(db)
		use(w, s, s.EnqueueChargeCreatedV1, mysql.ChargeCreatedV1{ChargeID: uuid.New()})
		w.emitFor = emitter(s.EnqueueVersions, func(key uuid.UUID) mysql.Event {
			return strictMySQL{mysql.ChargeCreatedV1{ChargeID: key}}
		})
	case "sqlite":
		s := sqlite.NewStore(db)
		use(w, s, s.EnqueueChargeCreatedV1, sqlite.ChargeCreatedV1{ChargeID: uuid.New()})
		w.emitFor = emitter(s.EnqueueVersions, func(key uuid.UUID) sqlite.Event {
			return strictSQLite{sqlite.ChargeCreatedV1{ChargeID: key}}
		})
	default:
		s := pgsql.NewStore(db)
		use(w, s, s.EnqueueChargeCreatedV1, pgsql.ChargeCreatedV1{ID: uuid.New()})
		w.emitFor = emitter(s.EnqueueVersions, func(key uuid.UUID) pgsql.Event {
			return strictDatabaseSQL{pgsql.StrictHappenedV1{Entity: key.String()}}
		})
	}
}

// tx is a handler's context and transaction, on any driver.
type tx struct {
	context.Context
	raw any
}

func (t tx) exec(statements ...string) (err error) {
	for _, statement := range statements {
		if native, ok := t.raw.(pgx.Tx); ok {
			_, err = native.Exec(t, statement)
		} else {
			_, err = t.raw.(*sql.Tx).ExecContext(t, statement)
		}
		if err != nil {
			break
		}
	}
	return err
}

func (t tx) scan(query string, dest any) error {
	if native, ok := t.raw.(pgx.Tx); ok {
		return native.QueryRow(t, query).Scan(dest)
	}
	return t.raw.(*sql.Tx).QueryRowContext(t, query).Scan(dest)
}

func (t tx) commit() error {
	if native, ok := t.raw.(pgx.Tx); ok {
		return native.Commit(t)
	}
	return t.raw.(*sql.Tx).Commit()
}

func (t tx) rollback() error {
	if native, ok := t.raw.(pgx.Tx); ok {
		return native.Rollback(t)
	}
	return t.raw.(*sql.Tx).Rollback()
}

func (t tx) write() error { return t.exec("INSERT INTO effect VALUES (1)") }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
