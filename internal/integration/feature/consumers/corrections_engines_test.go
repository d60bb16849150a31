//go:build servers

package consumers_test

import (
	"context"
	"database/sql"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/outboxgen/outboxgen/internal/fixtures"
	mysql "github.com/outboxgen/outboxgen/internal/fixtures/mysql/personal/events"
	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/personal/events"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/personal/events"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/memdir"
	"github.com/outboxgen/outboxgen/runtime/inbox"
)

func execSQL(ctx context.Context, tx *sql.Tx, statement string) error {
	_, err := tx.ExecContext(ctx, statement)
	return err
}

func retainingPostgreSQL() engine[pgx.Tx] {
	return engine[pgx.Tx]{
		open: func(t *testing.T) (inbox.Store[pgx.Tx], *sql.DB) {
			pool, err := pgxpool.New(t.Context(),
				postgresenv.Migrated(t, fixtures.Schema("postgresql/personal")).URL)
			must(t, err)
			t.Cleanup(pool.Close)
			db := stdlib.OpenDB(*pool.Config().ConnConfig)
			t.Cleanup(func() { _ = db.Close() })
			execute(t, db, `CREATE TABLE effect (seq serial, n integer, tenant text)`)
			return postgres.NewStore(pool), db
		},
		exec: func(ctx context.Context, tx pgx.Tx, statement string) error {
			_, err := tx.Exec(ctx, statement)
			return err
		},
		month: "interval '30 days'",
	}
}

func unprefixed(statement string) string { return statement }

func TestCorrectionsOnPostgreSQL(t *testing.T) {
	testCorrectionsOn(t, retainingPostgreSQL(), unprefixed)
}

func TestCorrectionsOnMySQL(t *testing.T) {
	testCorrectionsOn(t, engine[*sql.Tx]{
		open: func(t *testing.T) (inbox.Store[*sql.Tx], *sql.DB) {
			database := mysqlenv.Migrated(t, fixtures.Schema("mysql/personal")+
				"CREATE TABLE effect (seq SERIAL, n INT, tenant TEXT)")
			pool := database.Open(t)
			pool.SetMaxOpenConns(5)
			return mysql.NewStore(pool), database.Open(t)
		},
		exec: execSQL, month: "30 * 86400000000",
	}, fixtures.Prefixed)
}

func TestCorrectionsOnSQLite(t *testing.T) {
	testCorrectionsOn(t, engine[*sql.Tx]{
		open: func(t *testing.T) (inbox.Store[*sql.Tx], *sql.DB) {
			db, err := sql.Open("sqlite", "file:"+filepath.Join(memdir.New(t), "test.db")+
				"?_txlock=immediate&_pragma=busy_timeout(60000)&_pragma=journal_mode(wal)"+
				"&_pragma=synchronous(full)")
			must(t, err)
			t.Cleanup(func() { _ = db.Close() })
			execute(t, db, fixtures.Schema("sqlite/personal"))
			execute(t, db, `CREATE TABLE effect (seq INTEGER PRIMARY KEY, n INTEGER, tenant TEXT)`)
			return sqlite.NewStore(db), db
		},
		exec: execSQL, month: "30 * 86400000000",
	}, fixtures.Prefixed)
}
