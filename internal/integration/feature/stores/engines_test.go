//go:build servers

// Package stores tests a service with several stores, in one process, on every engine.
package stores_test

import (
	"context"
	"database/sql"
	"net/http"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/outboxgen/outboxgen/internal/fixtures"
	mysql "github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	pgsql "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
	outboxpostgres "github.com/outboxgen/outboxgen/runtime/stores/postgres"
	_ "modernc.org/sqlite"
)

// engine is a kind of store. Each has a consumer, a queue and an endpoint.
type engine struct {
	fixture, driver string
	schemas         bool
	empty           service.Store
	open            func(*stores.Database) (service.Store, error)
	bind            func(service.Store, handlers) binding.Set
	// event and job enqueue in a transaction of their own.
	event func(context.Context, service.Store, uuid.UUID, ...outbox.EnqueueOption) error
	job   func(context.Context, service.Store, int64, ...jobs.Option) error
}

type option = outbox.EnqueueOption

var engines = map[string]engine{
	"schemas": onPgx(true), "databases": onPgx(false), "database/sql": onStdlib, "mysql": onMySQL,
	"sqlite": onSQLite,
}

// handlers passes every call to one function, with a label such as "job 7".
type handlers func(ctx context.Context, label string) error

func caller(*http.Request) string { return "anyone" }

func onPgx(schemas bool) engine {
	type store = *postgres.Store
	return engine{
		fixture: "postgresql/payments", driver: "pgx", schemas: schemas, empty: new(postgres.Store),
		open: func(db *stores.Database) (service.Store, error) {
			pool, err := outboxpostgres.Pool(db)
			if err != nil {
				return nil, err
			}
			return postgres.NewStore(pool), nil
		},
		bind: func(s service.Store, h handlers) binding.Set {
			return postgres.Handlers{
				Capturer: consumer[postgres.CapturerTx, postgres.ChargeCreatedV1]{h},
				Chores: worker[postgres.ChoreCallJob, postgres.ChoreCallV1, postgres.ChoreWriteTx,
					postgres.ChoreWriteV1]{h},
				API: postgresAPI{h: h}, Scope: caller, Elsewhere: []string{"Billing", "Mail"},
			}.Bind(s.(store))
		},
		event: func(ctx context.Context, s service.Store, id uuid.UUID, o ...option) error {
			return s.(store).Transact(ctx, func(tx pgx.Tx) error {
				e := postgres.ChargeCreatedV1{ChargeID: id}
				_, err := s.(store).EnqueueChargeCreatedV1(ctx, tx, e, o...)
				return err
			})
		},
		job: func(ctx context.Context, s service.Store, n int64, o ...jobs.Option) error {
			return s.(store).Transact(ctx, func(tx pgx.Tx) error {
				_, err := s.(store).EnqueueChoreCallV1(ctx, tx, postgres.ChoreCallV1{N: n}, o...)
				return err
			})
		},
	}
}

var onStdlib = engine{
	fixture: "postgresql/databasesql", driver: "pgx", schemas: true, empty: new(pgsql.Store),
	open: func(db *stores.Database) (service.Store, error) {
		pool, err := outboxpostgres.DB(db)
		if err != nil {
			return nil, err
		}
		return pgsql.NewStore(pool), nil
	},
	bind: func(s service.Store, h handlers) binding.Set {
		return pgsql.Handlers{
			Witness: stdlibHandlers{h}, API: stdlibHandlers{h}, Scope: caller,
			Chores: worker[any, any, pgsql.ChoreWriteTx, pgsql.ChoreWriteV1]{h},
		}.Bind(s.(*pgsql.Store))
	},
	event: func(ctx context.Context, s service.Store, id uuid.UUID, o ...option) error {
		return sqlEvent(ctx, s, s.(*pgsql.Store).EnqueueThingHappenedV1,
			pgsql.ThingHappenedV1{Entity: id.String()}, o)
	},
	job: func(ctx context.Context, s service.Store, n int64, o ...jobs.Option) error {
		return sqlEvent(ctx, s, s.(*pgsql.Store).EnqueueChoreWriteV1, pgsql.ChoreWriteV1{N: n}, o)
	},
}

var onMySQL = engine{
	fixture: "mysql/payments", driver: "mysql", empty: new(mysql.Store),
	open: openSQL("mysql", mysql.NewStore),
	bind: func(s service.Store, h handlers) binding.Set {
		return mysql.Handlers{
			Capturer: consumer[mysql.CapturerTx, mysql.ChargeCreatedV1]{h},
			Chores: worker[mysql.ChoreCallJob, mysql.ChoreCallV1, mysql.ChoreWriteTx,
				mysql.ChoreWriteV1]{h},
			API: mysqlAPI{h: h}, Scope: caller, Elsewhere: []string{"Billing", "Mail"},
		}.Bind(s.(*mysql.Store))
	},
	event: func(ctx context.Context, s service.Store, id uuid.UUID, o ...option) error {
		return sqlEvent(ctx, s, s.(*mysql.Store).EnqueueChargeCreatedV1,
			mysql.ChargeCreatedV1{ChargeID: id}, o)
	},
	job: func(ctx context.Context, s service.Store, n int64, o ...jobs.Option) error {
		return sqlEvent(ctx, s, s.(*mysql.Store).EnqueueChoreWriteV1, mysql.ChoreWriteV1{N: n}, o)
	},
}

var onSQLite = engine{
	fixture: "sqlite/payments", driver: "sqlite", empty: new(sqlite.Store),
	open: openSQL("sqlite", sqlite.NewStore),
	bind: func(s service.Store, h handlers) binding.Set {
		return sqlite.Handlers{
			Capturer: consumer[sqlite.CapturerTx, sqlite.ChargeCreatedV1]{h},
			Chores: worker[sqlite.ChoreCallJob, sqlite.ChoreCallV1, sqlite.ChoreWriteTx,
				sqlite.ChoreWriteV1]{h},
			API: sqliteAPI{h: h}, Scope: caller, Elsewhere: []string{"Billing", "Mail"},
		}.Bind(s.(*sqlite.Store))
	},
	event: func(ctx context.Context, s service.Store, id uuid.UUID, o ...option) error {
		return sqlEvent(ctx, s, s.(*sqlite.Store).EnqueueChargeCreatedV1,
			sqlite.ChargeCreatedV1{ChargeID: id}, o)
	},
	job: func(ctx context.Context, s service.Store, n int64, o ...jobs.Option) error {
		return sqlEvent(ctx, s, s.(*sqlite.Store).EnqueueChoreCallV1, sqlite.ChoreCallV1{N: n}, o)
	},
}

func openSQL[S service.Store](
	driver string, newStore func(*sql.DB) S,
) func(*stores.Database) (service.Store, error) {
	return func(db *stores.Database) (service.Store, error) {
		pool, err := db.OpenDB(driver)
		if err != nil {
			return nil, err
		}
		return newStore(pool), nil
	}
}

func sqlEvent[E, O, R any](
	ctx context.Context, s service.Store,
	enqueue func(context.Context, *sql.Tx, E, ...O) (R, error), e E, options []O,
) error {
	store := s.(interface {
		Transact(context.Context, func(*sql.Tx) error) error
	})
	return store.Transact(ctx, func(tx *sql.Tx) error {
		_, err := enqueue(ctx, tx, e, options...)
		return err
	})
}

type consumer[Tx any, E outbox.Event] struct{ h handlers }

func (c consumer[Tx, E]) HandleChargeCreatedV1(ctx context.Context, tx Tx, e E) error {
	// Each fixture has its own Tx, and generic code cannot name a field.
	m := reflect.ValueOf(tx).FieldByName("Message").Interface().(*outbox.Message)
	return c.h(withMessage(ctx, m), "event "+e.EventKey())
}

type messageKey struct{}

func withMessage(ctx context.Context, m *outbox.Message) context.Context {
	return context.WithValue(ctx, messageKey{}, m)
}

// messageOf returns the message that a consumer's handler has received.
func messageOf(ctx context.Context) *outbox.Message {
	return ctx.Value(messageKey{}).(*outbox.Message)
}

type worker[Job, Call, Tx, Write any] struct{ h handlers }

func (w worker[Job, Call, Tx, Write]) RunChoreCallV1(ctx context.Context, _ Job, a Call) error {
	return w.h(ctx, jobLabel(a))
}

func (w worker[Job, Call, Tx, Write]) RunChoreWriteV1(ctx context.Context, _ Tx, a Write) error {
	return w.h(ctx, jobLabel(a))
}

type stdlibHandlers struct{ h handlers }

func (s stdlibHandlers) HandleThingHappenedV1(
	ctx context.Context, tx pgsql.WitnessTx, e pgsql.ThingHappenedV1,
) error {
	return s.h(withMessage(ctx, tx.Message), "event "+e.Entity)
}

func (s stdlibHandlers) ThingCreate(
	ctx context.Context, _ pgsql.ThingCreateTx, _ pgsql.ThingCreateRequest,
) (r pgsql.ThingCreateResponse, _ error) {
	return r, s.h(ctx, "request")
}

type postgresAPI struct {
	postgres.API
	h handlers
}

func (a postgresAPI) LineLabel(
	ctx context.Context, _ postgres.LineLabelTx, _ postgres.LineLabelRequest,
) (r postgres.LineLabelResponse, _ error) {
	return r, a.h(ctx, "request")
}

type mysqlAPI struct {
	mysql.API
	h handlers
}

func (a mysqlAPI) LineLabel(
	ctx context.Context, _ mysql.LineLabelTx, _ mysql.LineLabelRequest,
) (r mysql.LineLabelResponse, _ error) {
	return r, a.h(ctx, "request")
}

type sqliteAPI struct {
	sqlite.API
	h handlers
}

func (a sqliteAPI) LineLabel(
	ctx context.Context, _ sqlite.LineLabelTx, _ sqlite.LineLabelRequest,
) (r sqlite.LineLabelResponse, _ error) {
	return r, a.h(ctx, "request")
}

// create returns a store without tables, and a function that adds them.
func (w *world) create(name string) (stores.Location, func()) {
	l, script := stores.Location{Name: name}, fixtures.Schema(w.fixture)
	switch {
	case w.driver == "mysql":
		db := mysqlenv.New(w.T)
		l.URL = db.DSN
		return l, func() { w.must(db.Run(w.Context(), script)) }
	case w.driver == "sqlite":
		l.URL = "file:" + filepath.Join(w.dir, name) + "?_txlock=immediate" +
			"&_pragma=busy_timeout(60000)&_pragma=journal_mode(wal)&_pragma=synchronous(full)"
	case w.schemas:
		l.URL, l.Schema = w.database(), "Of-"+name
		script = `CREATE SCHEMA "` + l.Schema + `"; SET search_path = "` + l.Schema + `";` + script
	default:
		l.URL = postgresenv.New(w.T).URL
	}
	url := l.URL
	return l, func() { w.exec(url, script) }
}

func (w *world) exec(url, script string) {
	w.Helper()
	db, err := sql.Open(w.driver, url)
	w.must(err)
	defer func() { _ = db.Close() }()
	_, err = db.Exec(script)
	w.must(err)
}

// onEach runs a test on the named engines, or on all.
func onEach(t *testing.T, test func(*world), names ...string) {
	t.Parallel()
	for name, e := range engines {
		if len(names) == 0 || slices.Contains(names, name) {
			t.Run(name, func(t *testing.T) { test(newWorld(t, e)) })
		}
	}
}
