//go:build servers

// Package failover tests a service whose PostgreSQL server loses its standby, or is replaced.
package failover_test

import (
	"context"
	"database/sql"
	"testing"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	pgsql "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// world is a server of the test's own, with one migrated database.
type world struct {
	*testing.T
	server *postgresenv.Server
	db     postgresenv.Database
	admin  *sql.DB // whose commits never wait for a standby
}

const unreplicated = "&synchronous_commit=local"

func newWorld(t *testing.T, fixture string) *world {
	server := postgresenv.StartPrivate(t, postgresenv.Config{Settings: map[string]string{
		"synchronous_commit": "on", "wal_level": "logical", "max_wal_senders": "4",
	}})
	db, err := server.CreateDatabase(t.Context())
	must(t, err)

	w := &world{T: t, server: server, db: db, admin: openDB(t, "pgx", db.URL+unreplicated)}
	w.exec(fixtures.Schema(fixture) + "; CREATE TABLE probe (n integer)")
	return w
}

func (w *world) exec(statement string) {
	w.Helper()
	_, err := w.admin.ExecContext(w.Context(), statement)
	must(w.T, err)
}

func (w *world) count(rows string) (n int) {
	w.Helper()
	must(w.T, w.admin.QueryRowContext(w.Context(), "SELECT count(*) FROM "+rows).Scan(&n))
	return n
}

// waiters selects the sessions whose commits wait for the standby.
const waiters = "pg_stat_activity WHERE wait_event = 'SyncRep'"

// loseStandby names a synchronous standby that does not exist, and returns when commits wait.
func (w *world) loseStandby() {
	w.exec("ALTER SYSTEM SET synchronous_standby_names = 'absent'")
	w.exec("SELECT pg_reload_conf()")

	db := openDB(w.T, "pgx", w.db.URL)
	probe := servicetest.Launch(w, func(ctx context.Context) (err error) {
		for err == nil {
			_, err = db.ExecContext(ctx, "INSERT INTO probe VALUES (1)")
		}
		return err
	})
	w.awaitWaiter("INSERT INTO probe")
	w.exec("SELECT pg_terminate_backend(pid) FROM " + waiters)
	_ = probe.Wait() // its session has ended
	eventually.Equal(w, "waiting commits", func() int { return w.count(waiters) }, 0)
}

// releaseCommits lets all commits succeed, as the return of the standby would.
func (w *world) releaseCommits() {
	w.exec("ALTER SYSTEM RESET synchronous_standby_names")
	w.exec("SELECT pg_reload_conf()")
}

// awaitWaiter returns when a statement with the given text has waited for longer than a healthy
// commit would.
func (w *world) awaitWaiter(text string) {
	w.Helper()
	eventually.True(w, "a commit waits", func() bool {
		return w.count(waiters+" AND strpos(query, '"+text+"') > 0"+
			" AND query_start < clock_timestamp() - interval '50 ms'") > 0
	})
}

func (w *world) cancelWaiters() { w.exec("SELECT pg_cancel_backend(pid) FROM " + waiters) }

// client is a store on any driver, with one call for each kind of work.
type client struct {
	store interface {
		service.Store
		jobs.Store
	}
	enqueueEvent func(context.Context) error
	enqueueJob   func(context.Context, outbox.ID) error
	cancelJob    func(context.Context, outbox.ID) error
	request      func(ctx context.Context, key string) (idempotency.Result, error)
	consumer     func(inbox.Config) inbox.Handler
}

// driver is a way of connecting. Its name is that for database/sql, or empty for a pgx pool.
type driver struct {
	name, fixture string
	seesWarnings  bool
}

var drivers = map[string]driver{
	"pgx":    {"", "postgresql/payments", true},
	"stdlib": {"pgx", "postgresql/databasesql", true},
	"pq":     {"postgres", "postgresql/databasesql", false},
}

func (d driver) connect(t *testing.T, url string) client {
	if d.name != "" {
		s := pgsql.NewStore(openDB(t, d.name, url))
		return newClient(s, func(ctx context.Context, tx *sql.Tx) error {
			_, err := s.EnqueueChargeCreatedV1(ctx, tx, pgsql.ChargeCreatedV1{ID: uuid.New()})
			return err
		})
	}

	pool, err := pgxpool.New(t.Context(), url)
	must(t, err)
	t.Cleanup(pool.Close)
	return nativeClient(events.NewStore(pool))
}

func nativeClient(s *events.Store) client {
	return newClient(s, func(ctx context.Context, tx pgx.Tx) error {
		_, err := s.EnqueueChargeCreatedV1(ctx, tx, events.ChargeCreatedV1{ChargeID: uuid.New()})
		return err
	})
}

type fullStore[Tx any] interface {
	service.Store
	jobs.Store
	inbox.Store[Tx]
	storage.Store
	Transact(context.Context, func(Tx) error) error
}

type errand struct{}

var errandType = &jobs.Type{Name: "errand.run", Version: 1, Queue: "errands", Args: errand{}}

func (errand) OutboxJob() jobs.Spec { return jobs.Spec{Type: errandType} }

var endpoint = &idempotency.Endpoint{Name: "order.create", Timeout: eventually.Patience}

func newClient[Tx any](s fullStore[Tx], enqueue func(context.Context, Tx) error) client {
	return client{
		store: s,
		enqueueEvent: func(ctx context.Context) error {
			return s.Transact(ctx, func(tx Tx) error { return enqueue(ctx, tx) })
		},
		enqueueJob: func(ctx context.Context, id outbox.ID) error {
			return s.Transact(ctx, func(tx Tx) error {
				_, err := jobs.Enqueue(ctx, s, tx, errand{}, jobs.WithID(id))
				return err
			})
		},
		cancelJob: func(ctx context.Context, id outbox.ID) error {
			return s.Transact(ctx, func(tx Tx) error {
				_, err := jobs.CancelTx(ctx, s, tx, jobs.ByID(id))
				return err
			})
		},
		request: func(ctx context.Context, key string) (idempotency.Result, error) {
			return idempotency.Do(ctx, s, endpoint, idempotency.Request{Scope: "caller", Key: key},
				func(context.Context, Tx) ([]byte, error) { return []byte("{}"), nil })
		},
		consumer: func(c inbox.Config) inbox.Handler {
			return inbox.New("books", s, map[string]inbox.Route[Tx]{
				"charge.created@1": func(context.Context, Tx, *outbox.Message) error { return nil },
			}).Configure(c)
		},
	}
}

func openDB(t *testing.T, driver, url string) *sql.DB {
	db, err := sql.Open(driver, url)
	must(t, err)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
