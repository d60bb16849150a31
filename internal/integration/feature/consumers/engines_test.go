//go:build servers

// Package consumers tests the consumer side on every engine. To add an engine, describe it in an
// engine value and pass that to testEngine.
package consumers_test

import (
	"context"
	"database/sql"
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/migrate"
	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/memdir"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	_ "modernc.org/sqlite"
)

// engine is everything that the tests need to know about a database engine.
type engine[Tx any] struct {
	// open returns a migrated, empty database with a table effect(seq, n, tenant).
	open             func(t *testing.T) (inbox.Store[Tx], *sql.DB)
	exec             func(ctx context.Context, tx Tx, statement string) error
	commit, rollback func(ctx context.Context, tx Tx) error
	endings          []string // statements that end a transaction
	month            string   // subtracted from a time column
}

func TestPostgreSQL(t *testing.T) {
	testEngine(t, engine[pgx.Tx]{
		open: func(t *testing.T) (inbox.Store[pgx.Tx], *sql.DB) {
			pool, db := openPostgreSQL(t, func(*pgxpool.Config) {})
			return postgres.NewStore(pool), db
		},
		exec: func(ctx context.Context, tx pgx.Tx, statement string) error {
			_, err := tx.Exec(ctx, statement)
			return err
		},
		commit:   func(ctx context.Context, tx pgx.Tx) error { return tx.Commit(ctx) },
		rollback: func(ctx context.Context, tx pgx.Tx) error { return tx.Rollback(ctx) },
		endings: []string{
			"COMMIT", "ROLLBACK", "COMMIT AND CHAIN", "ROLLBACK AND CHAIN",
			"SELECT pg_terminate_backend(pg_backend_pid())",
		},
		month: "interval '30 days'",
	})
}

func openPostgreSQL(t *testing.T, change func(*pgxpool.Config)) (*pgxpool.Pool, *sql.DB) {
	config, err := pgxpool.ParseConfig(
		postgresenv.Migrated(t, fixtures.Schema("postgresql/plain")).URL)
	must(t, err)
	db := stdlib.OpenDB(*config.ConnConfig.Copy())
	t.Cleanup(func() { _ = db.Close() })
	config.MaxConns = 5
	change(config)
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	must(t, err)
	t.Cleanup(pool.Close)
	execute(t, db, `CREATE TABLE effect (seq serial, n integer,
		tenant text DEFAULT current_setting('app.tenant', true), tx bigint DEFAULT txid_current())`)
	return pool, db
}

func TestSQLite(t *testing.T) {
	testEngine(t, engine[*sql.Tx]{
		open: func(t *testing.T) (inbox.Store[*sql.Tx], *sql.DB) {
			db, err := sql.Open("sqlite", "file:"+filepath.Join(memdir.New(t), "test.db")+
				"?_txlock=immediate&_pragma=busy_timeout(60000)&_pragma=journal_mode(wal)"+
				"&_pragma=synchronous(full)")
			must(t, err)
			t.Cleanup(func() { _ = db.Close() })
			migrations := os.DirFS("../../../fixtures/sqlite/plain/migrations")
			must(t, migrate.Files(t.Context(), db, migrations))
			execute(t, db, `CREATE TABLE effect (seq INTEGER PRIMARY KEY, n INTEGER, tenant TEXT)`)
			return sqlite.NewStore(db), db
		},
		exec: func(ctx context.Context, tx *sql.Tx, statement string) error {
			_, err := tx.ExecContext(ctx, statement)
			return err
		},
		commit:   func(_ context.Context, tx *sql.Tx) error { return tx.Commit() },
		rollback: func(_ context.Context, tx *sql.Tx) error { return tx.Rollback() },
		endings:  []string{"COMMIT", "ROLLBACK", "COMMIT; BEGIN", "ROLLBACK; BEGIN"},
		month:    "30 * 86400000000",
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func execute(t *testing.T, db *sql.DB, statement string) {
	t.Helper()
	_, err := db.ExecContext(t.Context(), statement)
	must(t, err)
}

// column returns the integers that a statement selects.
func column(t *testing.T, db *sql.DB, statement string) (values []int) {
	t.Helper()
	rows, err := db.QueryContext(t.Context(), statement)
	must(t, err)
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		var n int
		must(t, rows.Scan(&n))
		values = append(values, n)
	}
	must(t, rows.Err())
	return values
}
