// Package stores runs one service on many databases or PostgreSQL schemas, for shards or tenants.
// Each is a store with a name, and has its own outbox, inbox, jobs and idempotency keys:
//
//	service.Config{
//		Stores:   &stores.Config{Open: open},
//		Handlers: bind(new(events.Store)),
//	}
//
// The stores share the transport, and a budget of connections and workers. An idle store runs
// nothing and keeps no connection. See docs/operations/scaling.md.
package stores

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/connbudget"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/mysqlwatch"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/login/mysqllogin"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/reconcile"
)

// Config describes a service's stores. Only Open is required. Its functions may be called
// concurrently.
type Config struct {
	// List returns the stores. It is called every ListInterval, and sooner for an unknown name. The
	// service opens new stores, reopens changed ones and closes missing ones, which it reports
	// until they are listed or retired. After an error it keeps the previous list. Defaults to
	// FromEnv.
	List func(context.Context) ([]Location, error)
	// Open returns a store and its handlers. It should not connect, and is retried if it fails.
	Open func(context.Context, *Database) (Opened, error)

	// ForMessage returns the name of the store in which consumers handle a message. It must return
	// the same name for each call, and is called several times for each delivery. After an error,
	// or while no store has that name, the message stays with the broker; an error also delays its
	// key in all stores. Defaults to the header outbox-store, which names the store that
	// enqueued the event.
	ForMessage func(context.Context, *outbox.Message) (string, error)
	// Unnamed is the store for messages without that header, unless ForMessage is set. When a
	// service gets a second store, set it to the first, whose earlier messages name none.
	Unnamed string
	// ForRequest returns the name of the store that serves a request. The serve role requires it.
	// It runs before that store's Handlers.Middleware, so one of the two must check that the caller
	// may use the store. A timeout, a failed connection or an error that wraps ErrUnavailable is
	// logged, and gets a 503. Any other error, or an unknown name, gets a 404.
	ForRequest func(*http.Request) (string, error)

	// Connections limits this process's connections to all stores together. Defaults to 64; the
	// minimum is 8. Once half of them are in handlers' transactions, a consumer, API or job runner
	// may have only one. The process uses fewer connections while a server is nearly full.
	Connections int
	// Workers is the number of jobs that run at a time in all stores together. A queue without a
	// running job may start one beyond that, but not if jobs are a quarter over it and most
	// connections are busy. Defaults to half of Connections; raise it for jobs that hold none.
	Workers int
	// PollInterval is how often an idle store is checked for work that no wake-up announced. It is
	// raised to 20 ms times the number of stores. Defaults to 2 s.
	PollInterval time.Duration
	// IdleAfter is how long a store's relay and job runner continue without work. They stop sooner
	// while connections are short. Defaults to 15 s.
	IdleAfter time.Duration
	// ListInterval defaults to 10 s.
	ListInterval time.Duration
}

// ErrUnavailable marks an error of Config.ForRequest as temporary, so that the client tries again.
var ErrUnavailable = errors.New("stores: temporarily unavailable")

// Location is an entry in the list of stores.
type Location struct {
	// Name has up to 50 letters, digits, dots, hyphens and underscores, and starts with a letter or
	// a digit. It appears in messages, logs and metrics, so it must not be personal data. The
	// database records it on first use, and refuses any other name from then on.
	Name string
	// URL is the driver's connection string.
	URL string
	// Schema, if set, is the PostgreSQL schema that holds all of the store's tables. It has the
	// form of a name, with up to 63 characters.
	Schema string
	// Retired marks a store that is gone for good. Consumers drop its messages.
	Retired bool
	// SuspendedUntil, if set, closes the store, for example while it is moved. Its requests get a
	// 503, and its messages and jobs wait. After that time the store raises an alert, but it stays
	// closed until the field is cleared, because its data may be elsewhere by then.
	SuspendedUntil time.Time
}

// String returns the name, since the URL may contain a password.
func (l Location) String() string { return l.Name }

// Database is a store that is being opened. Create its pools with OpenDB or with package
// outboxpostgres, so that they count towards Config.Connections. The service closes them.
type Database struct {
	Location
	connbudget.Link
}

// Opened is the result of Config.Open. Store and Handlers are required.
type Opened struct {
	// Store is the result of the generated NewStore.
	Store storage.Operator
	// Handlers is the result of the generated Handlers.Bind for Store.
	Handlers binding.Set
	// CheckMigrations is like service.Config.CheckMigrations, but holds back only this store.
	CheckMigrations func(context.Context) error
	// Migrate applies the migrations, for the migrate command.
	Migrate func(context.Context) error
	// Repairs rebuild this store's missing events, for reconcile --repair.
	Repairs []reconcile.Repair
	// Close, if set, is called when the store is no longer in use.
	Close func()
}

// OpenDB returns a pool for a MySQL or SQLite store. It has up to 10 connections, and one more for
// each job worker. Its driver connections are wrapped, which sql.Conn.Raw shows.
func (d *Database) OpenDB(driverName string) (*sql.DB, error) {
	return d.OpenDBWithToken(driverName, nil)
}

// OpenDBWithToken is like OpenDB. If token is not nil, it returns the password for each new
// connection to MySQL.
func (d *Database) OpenDBWithToken(
	driverName string, token func(ctx context.Context, address, user string) (string, error),
) (*sql.DB, error) {
	return d.open(driverName, token, false)
}

// OpenWatchedDB is like OpenDBWithToken for MySQL, but its connections show their statements to the
// store, as with innodb.Watch. That saves round trips in transactions and consumers.
func (d *Database) OpenWatchedDB(
	driverName string, token func(ctx context.Context, address, user string) (string, error),
) (*sql.DB, error) {
	return d.open(driverName, token, true)
}

func (d *Database) open(
	driverName string, token func(context.Context, string, string) (string, error), isWatched bool,
) (*sql.DB, error) {
	if d.Schema != "" {
		return nil, errors.New("stores: only package outboxpostgres can open a schema")
	}
	if !slices.Contains(sql.Drivers(), driverName) {
		return nil, fmt.Errorf("stores: the driver %q is not registered; import it", driverName)
	}
	invalid := errors.New("stores: the URL is invalid") // the driver's error can quote a password
	unused, err := sql.Open(driverName, d.URL)
	if err != nil {
		return nil, invalid
	}
	defer func() { _ = unused.Close() }()
	var connector driver.Connector = urlConnector{unused.Driver(), d.URL}
	if opener, ok := unused.Driver().(driver.DriverContext); ok {
		if connector, err = opener.OpenConnector(d.URL); err != nil {
			return nil, invalid
		}
	}
	if token != nil {
		connector = mysqllogin.Config{Token: token}.Connector(unused.Driver(), d.URL)
	}
	if isWatched {
		connector = mysqlwatch.Connector{Connector: connector}
	}
	s := connbudget.Of(d.Link)
	s.Server = mysqlAddress.FindString(d.URL)
	s.Role = d.URL[:max(0, strings.IndexAny(d.URL, ":@"))]
	return s.OpenDB(s.Member(), connector, s.PoolSize(), connbudget.Wrap), nil
}

var mysqlAddress = regexp.MustCompile(`\b(tcp|unix)\([^()@]*\)/`)

type urlConnector struct {
	driver driver.Driver
	url    string
}

func (c urlConnector) Connect(context.Context) (driver.Conn, error) { return c.driver.Open(c.url) }
func (c urlConnector) Driver() driver.Driver                        { return c.driver }
