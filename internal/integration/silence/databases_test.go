//go:build servers

package silence_test

import (
	"context"
	"database/sql"
	"fmt"
	"net/url"
	"testing"

	"github.com/go-sql-driver/mysql"
	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	mysqlevents "github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	sqlevents "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	pgxevents "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/login/mysqllogin"
	"github.com/outboxgen/outboxgen/runtime/login/pglogin"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/service"
)

const (
	effectTable = "CREATE TABLE effect (kind varchar(20), id varchar(36))"
	poolSize    = 8
)

// database is a migrated database, and a driver for it.
type database struct {
	admin           *sql.DB // does not use the network
	network         network
	direct, proxied string // its addresses
	// connect opens a new pool, as the program that init writes does.
	connect func(w *world, address string) application
}

func onPostgreSQL(t *testing.T, fixture string) database {
	d := database{direct: postgresenv.New(t).URL}
	d.admin = openAdmin(t, "pgx", d.direct)
	_, err := d.admin.ExecContext(t.Context(), fixtures.Schema(fixture)+";"+effectTable)
	must(t, err)

	address, err := url.Parse(d.direct)
	must(t, err)
	proxy := tcpproxy.New(t, address.Host)
	address.Host = proxy.Address()
	d.network, d.proxied = network{proxy}, address.String()
	return d
}

func openAdmin(t *testing.T, driver, address string) *sql.DB {
	db, err := sql.Open(driver, address)
	must(t, err)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func onPgx(t *testing.T) database {
	d := onPostgreSQL(t, "postgresql/payments")
	d.connect = func(w *world, address string) application {
		pool, err := pglogin.Config{Variable: variableWith(t, address)}.PoolOfSize(poolSize)
		must(t, err)
		w.closeAtEnd(pool.Close)
		store := pgxevents.NewStore(pool)
		return newApplication(w, store, catalogue[pgx.Tx]{
			set:   binding.Set{Service: pgxevents.Service, Types: pgxevents.PayloadTypes()},
			event: "charge.created@1", topic: "charges",
			enqueue: func(ctx context.Context, tx pgx.Tx, i item) (outbox.ID, error) {
				e := pgxevents.ChargeCreatedV1{ChargeID: i.key}
				return store.EnqueueChargeCreatedV1(ctx, tx, e, outbox.WithID(i.id))
			},
		})
	}
	return d
}

func onDatabaseSQL(t *testing.T) database {
	d := onPostgreSQL(t, "postgresql/databasesql")
	d.connect = func(w *world, address string) application {
		pool, err := pglogin.Config{Variable: variableWith(t, address)}.DB()
		must(t, err)
		store := sqlevents.NewStore(w.adopt(pool))
		return newApplication(w, store, catalogue[*sql.Tx]{
			set:   binding.Set{Service: sqlevents.Service, Types: sqlevents.PayloadTypes()},
			event: "thing.happened@1", topic: "things",
			enqueue: func(ctx context.Context, tx *sql.Tx, i item) (outbox.ID, error) {
				e := sqlevents.ThingHappenedV1{Entity: i.key.String()}
				return store.EnqueueThingHappenedV1(ctx, tx, e, outbox.WithID(i.id))
			},
		})
	}
	return d
}

func onMySQL(t *testing.T) database {
	db := mysqlenv.Migrated(t, fixtures.Schema("mysql/payments")+effectTable)
	config, err := mysql.ParseDSN(db.DSN)
	must(t, err)
	proxy := tcpproxy.New(t, config.Addr)
	d := database{
		admin: openAdmin(t, "mysql", db.DSN), network: network{proxy},
		direct: db.DSN, proxied: db.At(proxy.Address()).DSN,
	}
	d.connect = func(w *world, address string) application {
		pool, err := mysqllogin.Config{Variable: variableWith(t, address)}.WatchedDB()
		must(t, err)
		store := mysqlevents.NewStore(w.adopt(pool))
		return newApplication(w, store, catalogue[*sql.Tx]{
			set:   binding.Set{Service: mysqlevents.Service, Types: mysqlevents.PayloadTypes()},
			event: "charge.created@1", topic: "charges",
			enqueue: func(ctx context.Context, tx *sql.Tx, i item) (outbox.ID, error) {
				e := mysqlevents.ChargeCreatedV1{ChargeID: i.key}
				return store.EnqueueChargeCreatedV1(ctx, tx, e, outbox.WithID(i.id))
			},
		})
	}
	return d
}

// adopt sizes a pool, and closes it when the test ends.
func (w *world) adopt(pool *sql.DB) *sql.DB {
	pool.SetMaxOpenConns(poolSize)
	pool.SetMaxIdleConns(poolSize)
	w.closeAtEnd(func() { _ = pool.Close() })
	return pool
}

// catalogue is what differs between the generated packages of the drivers.
type catalogue[Tx any] struct {
	set     binding.Set // without handlers
	event   string
	topic   string
	enqueue func(context.Context, Tx, item) (outbox.ID, error)
}

type generatedStore[Tx any] interface {
	service.Store
	inbox.Store[Tx]
	storage.Store
	jobs.Store
	Transact(context.Context, func(Tx) error) error
}

// application has a consumer, a job and an endpoint, each of which records an effect of an item.
type application struct {
	store    service.Store
	handlers binding.Set
	// enqueue commits an event and a job for each item.
	enqueue func(context.Context, []item) error
	request func(context.Context, item) error
}

type recordJob struct{ ID uuid.UUID }

var recordJobType = &jobs.Type{Name: "item.record", Version: 1, Queue: "items", Args: recordJob{}}

func (recordJob) OutboxJob() jobs.Spec { return jobs.Spec{Type: recordJobType} }

func newApplication[Tx any](w *world, store generatedStore[Tx], c catalogue[Tx]) application {
	a := application{store: store, handlers: c.set}
	a.handlers.AddConsumer("recorder", "", true, inbox.New("recorder", store,
		map[string]inbox.Route[Tx]{
			c.event: func(ctx context.Context, tx Tx, m *outbox.Message) error {
				return w.handle(ctx, tx, effect{"message", m.ID})
			},
		}).Configure(inbox.Config{Topics: []string{c.topic}, MaxAttempts: w.maxAttempts}))
	a.handlers.AddQueue("items", "", true, jobs.Queue{Name: "items", Routes: []jobs.Route{{
		Type: recordJobType,
		RunTx: func(ctx context.Context, tx any, _ jobs.Info, args jobs.Args) (any, error) {
			return nil, w.handle(ctx, tx, effect{"job", args.(recordJob).ID})
		},
	}}})

	a.enqueue = func(ctx context.Context, items []item) error {
		return store.Transact(ctx, func(tx Tx) error {
			for _, i := range items {
				if _, err := c.enqueue(ctx, tx, i); err != nil {
					return err
				}
				if _, err := jobs.Enqueue(ctx, store, tx, recordJob{i.id}); err != nil {
					return err
				}
			}
			return nil
		})
	}

	endpoint := &idempotency.Endpoint{Name: "item.record"}
	a.request = func(ctx context.Context, i item) error {
		request := idempotency.Request{Scope: "test", Key: i.id.String()}
		_, err := idempotency.Do(ctx, store, endpoint, request,
			func(ctx context.Context, tx Tx) ([]byte, error) {
				return nil, w.handle(ctx, tx, effect{"request", i.id})
			}, idempotency.WithLogger(w.logger("endpoint")))
		return err
	}
	return a
}

func record(ctx context.Context, tx any, e effect) error {
	return exec(ctx, tx, fmt.Sprintf("INSERT INTO effect VALUES ('%s', '%s')", e.kind, e.id))
}

// exec runs a statement in a handler's transaction, on any driver.
func exec(ctx context.Context, tx any, statement string) (err error) {
	if native, ok := tx.(pgx.Tx); ok {
		_, err = native.Exec(ctx, statement)
	} else {
		_, err = tx.(*sql.Tx).ExecContext(ctx, statement)
	}
	return err
}
