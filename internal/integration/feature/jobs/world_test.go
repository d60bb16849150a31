// Package jobs_test tests jobs on real databases, through the payments fixtures.
package jobs_test

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/migrate"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	lite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/integration/feature/jobtest"
	"github.com/outboxgen/outboxgen/internal/testenv/pgbouncerenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/memdir"
	"github.com/outboxgen/outboxgen/internal/testutil/tier"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/service"
	_ "modernc.org/sqlite"
)

func eachEngine(t *testing.T, test func(t *testing.T, engine string)) {
	t.Parallel()
	for _, engine := range withPooler("postgresql", "mysql", "sqlite") {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			test(t, engine)
		})
	}
}

// withPooler adds PgBouncer to a list of engines, in the tier that has it installed.
func withPooler(engines ...string) []string {
	if tier.Servers() {
		return append(engines, "pgbouncer")
	}
	return engines
}

const poolSize = 5

// world is one process's view of a database.
type world struct {
	t     *testing.T
	url   string
	db    *sql.DB
	store interface {
		jobs.Store
		service.Store
	}
	transact func(context.Context, func(tx any) error) error
}

// newWorld returns a migrated database with a table named effect. PostgreSQL's default isolation
// is serializable, which the store must not depend on.
func newWorld(t *testing.T, engine string) *world {
	if engine == "mysql" {
		return newMySQLWorld(t)
	}
	url := "file:" + filepath.Join(memdir.New(t), "db") + "?_txlock=immediate" +
		"&_pragma=busy_timeout(10000)&_pragma=journal_mode(wal)&_pragma=synchronous(full)"
	if engine != "sqlite" {
		url = postgresenv.Migrated(t, fixtures.Schema("postgresql/payments")).URL
	}
	w := open(t, url)
	if engine == "sqlite" {
		w.migrate(engine)
	} else {
		w.exec("CREATE TABLE effect (n bigint)")
		w.exec(`DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET default_transaction_isolation =
			serializable', current_database()); END $$`)
	}
	if engine == "pgbouncer" {
		url = pgbouncerenv.New(t, url) + "&default_query_exec_mode=exec"
	}
	return open(t, url)
}

func (w *world) migrate(fixture string) {
	migrations := os.DirFS("../../../fixtures/" + fixture + "/payments/migrations")
	w.must(migrate.Files(w.t.Context(), w.db, migrations))
	w.exec("CREATE TABLE effect (n bigint)")
}

func open(t *testing.T, url string) *world {
	w, disconnect, err := connect(url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(disconnect)
	w.t = t
	return w
}

func connect(url string) (w *world, disconnect func(), err error) {
	if dsn, ok := strings.CutPrefix(url, mysqlScheme); ok {
		return connectMySQL(dsn)
	}
	w = &world{url: url}
	if strings.HasPrefix(url, "file:") {
		db, err := sql.Open("sqlite", url)
		if err != nil {
			return nil, nil, err
		}
		db.SetMaxOpenConns(poolSize)
		store := lite.NewStore(db)
		w.db, w.store = db, store
		w.transact = func(ctx context.Context, f func(any) error) error {
			return store.Transact(ctx, func(tx *sql.Tx) error { return f(tx) })
		}
		return w, func() { _ = db.Close() }, nil
	}
	pool, err := pgxpool.New(context.Background(), fmt.Sprint(url, "&pool_max_conns=", poolSize))
	if err != nil {
		return nil, nil, err
	}
	w.db, w.store = stdlib.OpenDBFromPool(pool), events.NewStore(pool)
	w.transact = func(ctx context.Context, f func(any) error) error {
		return pgx.BeginTxFunc(ctx, pool, pgx.TxOptions{IsoLevel: pgx.ReadCommitted},
			func(tx pgx.Tx) error { return f(tx) })
	}
	disconnect = func() {
		_ = w.db.Close()
		pool.Close()
	}
	return w, disconnect, nil
}

func execIn(ctx context.Context, tx any, statement string) (err error) {
	if pg, ok := tx.(pgx.Tx); ok {
		_, err = pg.Exec(ctx, statement)
	} else {
		_, err = tx.(*sql.Tx).ExecContext(ctx, statement)
	}
	return err
}

// fill takes connections until the pool has none left.
func (w *world) fill() (release func()) {
	return jobtest.Fill(w.t.Context(), w.store, w.db, poolSize)
}

func (w *world) integers(ctx context.Context, query string) (all []int64, err error) {
	rows, err := w.db.QueryContext(ctx, query)
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		var n int64
		if err := rows.Scan(&n); err != nil {
			return nil, err
		}
		all = append(all, n)
	}
	return all, rows.Err()
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) exec(statement string) {
	w.t.Helper()
	_, err := w.db.ExecContext(w.t.Context(), statement)
	w.must(err)
}
