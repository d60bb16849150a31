//go:build servers

// Package reconcile tests reconciliation on every database engine.
package reconcile_test

import (
	"context"
	"database/sql"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	_ "github.com/ncruces/go-sqlite3/driver" // the driver "sqlite3"
	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/migrate"
	postgresql "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/personal/events"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/personal/events"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/reconcile"
	"github.com/outboxgen/outboxgen/runtime/service"
	_ "modernc.org/sqlite" // the driver "sqlite"
)

type store interface {
	service.Store
	reconcile.Store
	DeclaredHandlers() binding.Set
}

type world struct {
	*testing.T
	store    store
	config   operate.Config
	db       *sql.DB
	isSQLite bool
	isMySQL  bool
	enqueue  func(id uuid.UUID, opts ...outbox.EnqueueOption) error
	rebuild  func(key string) (uuid.UUID, error)
}

func onEachEngine(t *testing.T, test func(*world)) {
	t.Parallel()
	for name, open := range map[string]func(*world){
		"PostgreSQL":        func(w *world) { w.postgreSQL(pgx.QueryExecModeCacheStatement) },
		"PostgreSQL exec":   func(w *world) { w.postgreSQL(pgx.QueryExecModeExec) },
		"PostgreSQL simple": func(w *world) { w.postgreSQL(pgx.QueryExecModeSimpleProtocol) },
		"MySQL":             func(w *world) { w.mysql() },
		"MySQL parseTime":   func(w *world) { w.mysql("parseTime=true", "interpolateParams=true") },
		"SQLite modernc":    func(w *world) { w.sqlite("sqlite") },
		"SQLite ncruces":    func(w *world) { w.sqlite("sqlite3") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := &world{T: t, rebuild: uuid.Parse}
			open(w)
			t.Cleanup(func() { _ = w.db.Close() })
			w.config.Service.Store = w.store
			w.exec(`CREATE TABLE charges (id uuid PRIMARY KEY, created_at timestamptz)`)
			w.exec(`CREATE TABLE "order" ("Order Number" bigint PRIMARY KEY, "when" timestamptz)`)
			test(w)
		})
	}
}

func (w *world) postgreSQL(mode pgx.QueryExecMode) {
	ctx := w.Context()
	config, err := pgxpool.ParseConfig(postgresenv.New(w.T).URL)
	w.must(err)
	config.ConnConfig.DefaultQueryExecMode = mode
	config.ConnConfig.RuntimeParams["timezone"] = "Asia/Tokyo"
	pool, err := pgxpool.NewWithConfig(ctx, config)
	w.must(err)
	w.Cleanup(pool.Close)
	w.must(migrate.Plain(ctx, pool, os.DirFS("../../../fixtures/postgresql/personal/migrations")))
	s := postgresql.NewStore(pool)
	w.store, w.db = s, stdlib.OpenDBFromPool(pool)
	w.config.Service.Handlers.Types = postgresql.PayloadTypes()
	w.enqueue = func(id uuid.UUID, opts ...outbox.EnqueueOption) error {
		return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
			_, err := s.EnqueueChargeCreatedV1(ctx, tx, postgresql.ChargeCreatedV1{ID: id}, opts...)
			return err
		})
	}
	w.config.Repairs = []reconcile.Repair{s.RepairChargeCreatedV1(
		func(_ context.Context, _ pgx.Tx, key string) (e postgresql.ChargeCreatedV1, err error) {
			e.ID, err = w.rebuild(key)
			return e, err
		})}
}

func (w *world) sqlite(driver string) {
	ctx := w.Context()
	db, err := sql.Open(driver, "file:"+filepath.Join(w.TempDir(), "test.db")+
		"?_txlock=immediate&_pragma=busy_timeout(10000)&_pragma=journal_mode(wal)")
	w.must(err)
	_, err = db.ExecContext(ctx, fixtures.Schema("sqlite/personal"))
	w.must(err)
	s := sqlite.NewStore(db)
	w.store, w.db, w.config.Service.Handlers.Types, w.isSQLite = s, db, sqlite.PayloadTypes(), true
	w.enqueue = func(id uuid.UUID, opts ...outbox.EnqueueOption) error {
		return s.Transact(ctx, func(tx *sql.Tx) error {
			_, err := s.EnqueueChargeCreatedV1(ctx, tx, sqlite.ChargeCreatedV1{ID: id}, opts...)
			return err
		})
	}
	w.config.Repairs = []reconcile.Repair{s.RepairChargeCreatedV1(
		func(_ context.Context, _ *sql.Tx, key string) (e sqlite.ChargeCreatedV1, err error) {
			e.ID, err = w.rebuild(key)
			return e, err
		})}
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) exec(statement string, args ...any) {
	w.Helper()
	if w.isMySQL {
		statement = forMySQL.Replace(fixtures.Prefixed(statement))
	}
	if w.isSQLite {
		statement = strings.ReplaceAll(fixtures.Prefixed(statement), "$", "?")
	}
	_, err := w.db.ExecContext(w.Context(), statement, args...)
	w.must(err)
}

// charge inserts a row of the given age, without an event.
func (w *world) charge(age time.Duration) uuid.UUID {
	id := uuid.New()
	w.exec(`INSERT INTO charges VALUES ($1, $2)`, id.String(), time.Now().Add(-age))
	return id
}

// broker answers every message with one error, or nil.
type broker struct{ err error }

func (b broker) Publish(context.Context, *outbox.Message) error { return b.err }

func (w *world) relay(answer error) {
	w.Helper()
	relay, err := outbox.NewRelay(w.store, broker{answer}, outbox.Config{})
	w.must(err)
	_, err = relay.RunOnce(w.Context())
	w.must(err)
}

func (w *world) wantMissing(s reconcile.Store, want ...string) {
	w.Helper()
	var got []string
	for _, r := range s.ReconcileRules() {
		w.must(r.Find(w.Context(), s, func(f reconcile.Finding) error {
			got = append(got, f.Key)
			return nil
		}))
	}
	if !slices.Equal(got, want) {
		w.Errorf("got %d findings %q, want %q", len(got), got[:min(len(got), 5)], want)
	}
}

// run runs an operator command, and checks its exit code and part of its output.
func (w *world) run(command string, code int, want string) {
	w.Helper()
	out, got := servicetest.Try(w, w.config, command)
	if got != code || !strings.Contains(out, want) {
		w.Errorf("%s: got %d and\n%s\nwant %d and %q", command, got, out, code, want)
	}
}
