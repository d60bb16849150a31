// Package sample is a small shop on the fixtures' stores, for the console's tests.
package sample

import (
	"context"
	"database/sql"
	"path/filepath"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/outboxgen/outboxgen/internal/fixtures"
	mypayments "github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	myretained "github.com/outboxgen/outboxgen/internal/fixtures/mysql/personal/events"
	pgpayments "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	pgretained "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/personal/events"
	payments "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	retained "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/personal/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	_ "modernc.org/sqlite" // the driver "sqlite"
)

// The shop's event types. No fixture may use their names, because a process removes a value from
// errors if any catalogue with that event treats the value as personal.
var (
	Placed   = eventType("order.received", "shop.orders", outbox.OrderingKey)
	Reserved = eventType("stock.reserved", "shop.stock", outbox.OrderingKey)
	Invoiced = eventType("invoice.raised", "billing.invoices", outbox.OrderingStrict)
)

func eventType(name, topic string, ordering outbox.Ordering) outbox.EventType {
	return outbox.EventType{Name: name, Version: 1, Topic: topic, Ordering: ordering}
}

// Consumers names the consumers that the tests run.
var Consumers = []string{"inventory", "loyalty", "shipping"}

// Types describes the event types. Email is personal data.
func Types() []outbox.PayloadType { return slices.Clone(types) }

var (
	public = []string{"sku", "quantity", "total"}
	types  = []outbox.PayloadType{
		outbox.PayloadTypeOf[placed](public...), outbox.PayloadTypeOf[reserved](public...),
		outbox.PayloadTypeOf[invoiced](public...),
	}
)

type (
	placed   Order
	reserved Order
	invoiced Order
)

func (placed) EventType() outbox.EventType   { return Placed }
func (reserved) EventType() outbox.EventType { return Reserved }
func (invoiced) EventType() outbox.EventType { return Invoiced }

// Order is the payload of every event type.
type Order struct {
	sealed   `json:"-"`
	Type     outbox.EventType `json:"-"`
	Key      string           `json:"-"`
	SKU      string           `json:"sku"`
	Quantity int64            `json:"quantity"`
	Total    int64            `json:"total"`
	Email    string           `json:"email"`
}

// sealed makes Order an event of each fixture, which saves generating more stores.
type sealed interface {
	payments.Event
	retained.Event
	pgpayments.Event
	pgretained.Event
	mypayments.Event
	myretained.Event
}

// EventType implements outbox.Event.
func (o Order) EventType() outbox.EventType { return o.Type }

// EventKey implements outbox.Event.
func (o Order) EventKey() string { return o.Key }

// Service is a migrated database. EnqueueJob and Consumer are nil if the fixture lacks them.
type Service struct {
	Store      service.Store
	Enqueue    func(context.Context, Order, ...outbox.EnqueueOption) (outbox.ID, error)
	EnqueueJob func(context.Context, jobs.Args) (jobs.Ref, error)
	// Consumer returns an inbox for order.received.
	Consumer func(name string, handle func(Order) error) inbox.Handler
	Close    func()
	// Scope, if a test sets it, separates the tenants' keys in further consumers.
	Scope outbox.Scope
}

// Open installs a fixture at an address, which for SQLite is a file name. The payments fixtures
// have the shop's jobs; the others have retention. For MySQL, the caller imports the driver.
func Open(ctx context.Context, fixture, address string) (*Service, error) {
	if strings.HasPrefix(fixture, "postgresql/") {
		return openPostgreSQL(ctx, fixture, address)
	}
	if strings.HasPrefix(fixture, "mysql/") {
		return openMySQL(ctx, fixture, address)
	}
	db, err := sql.Open("sqlite", "file:"+filepath.ToSlash(address)+"?_txlock=immediate"+
		"&_pragma=busy_timeout(10000)&_pragma=journal_mode(wal)&_pragma=synchronous(full)")
	if err != nil {
		return nil, err
	}
	_, err = db.ExecContext(ctx, fixtures.Schema(fixture))
	disconnect := func() { _ = db.Close() }
	if fixture == "sqlite/payments" {
		store := payments.NewStore(db)
		return bind(store, store.EnqueueVersions, store.Transact, disconnect), err
	}
	store := retained.NewStore(db)
	return bind(store, store.EnqueueVersions, store.Transact, disconnect), err
}

func openPostgreSQL(ctx context.Context, fixture, address string) (*Service, error) {
	pool, err := pgxpool.New(ctx, address)
	if err != nil {
		return nil, err
	}
	_, err = pool.Exec(ctx, fixtures.Schema(fixture))
	transact := func(ctx context.Context, f func(pgx.Tx) error) error {
		return pgx.BeginFunc(ctx, pool, f)
	}
	if fixture == "postgresql/payments" {
		store := pgpayments.NewStore(pool)
		return bind(store, store.EnqueueVersions, transact, pool.Close), err
	}
	store := pgretained.NewStore(pool)
	return bind(store, store.EnqueueVersions, transact, pool.Close), err
}

func openMySQL(ctx context.Context, fixture, address string) (*Service, error) {
	db, err := sql.Open("mysql", address)
	if err != nil {
		return nil, err
	}
	_, err = db.ExecContext(ctx, fixtures.Schema(fixture))
	disconnect := func() { _ = db.Close() }
	if fixture == "mysql/payments" {
		store := mypayments.NewStore(db)
		return bind(store, store.EnqueueVersions, store.Transact, disconnect), err
	}
	store := myretained.NewStore(db)
	return bind(store, store.EnqueueVersions, store.Transact, disconnect), err
}

func bind[Tx, Event any](
	store service.Store,
	enqueue func(context.Context, Tx, []Event, ...outbox.EnqueueOption) (outbox.ID, error),
	transact func(context.Context, func(Tx) error) error, disconnect func(),
) *Service {
	s := &Service{Store: store, Close: disconnect}
	s.Enqueue = func(
		ctx context.Context, o Order, opts ...outbox.EnqueueOption,
	) (id outbox.ID, err error) {
		err = transact(ctx, func(tx Tx) error {
			id, err = enqueue(ctx, tx, []Event{any(o).(Event)}, opts...)
			return err
		})
		return id, err
	}
	if parts.Of(store).Jobs != nil {
		s.EnqueueJob = func(ctx context.Context, args jobs.Args) (ref jobs.Ref, err error) {
			err = transact(ctx, func(tx Tx) error {
				ref, err = jobs.Enqueue(ctx, store, tx, args)
				return err
			})
			return ref, err
		}
	}
	if store, ok := store.(inbox.Store[Tx]); ok {
		s.Consumer = func(name string, handle func(Order) error) inbox.Handler {
			route := inbox.RouteTo(func(_ context.Context, _ Tx, _ *outbox.Message, o Order) error {
				return handle(o)
			})
			config := inbox.Config{MaxAttempts: 1, OnFailure: inbox.PolicyPark, Scope: s.Scope}
			if s.Scope.Header != "" {
				config.MaxAttempts = 10 // so that a failed message can wait
				config.Propagate = []string{s.Scope.Header}
				config.TenantKeys = []string{Placed.Name}
			}
			return inbox.New(name, store, map[string]inbox.Route[Tx]{Placed.String(): route}).
				Configure(config)
		}
	}
	return s
}

// Broker is an outbox.Publisher that calls a function.
type Broker func(context.Context, *outbox.Message) error

// Publish implements outbox.Publisher.
func (b Broker) Publish(ctx context.Context, m *outbox.Message) error { return b(ctx, m) }
