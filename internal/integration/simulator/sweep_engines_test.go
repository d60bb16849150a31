//go:build servers

package simulator

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	mysqldriver "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/outboxgen/outboxgen/internal/fixtures"
	mysql "github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	mysqlpersonal "github.com/outboxgen/outboxgen/internal/fixtures/mysql/personal/events"
	databasesql "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/tier"
	"github.com/outboxgen/outboxgen/runtime/adapter/innodb"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// sweptServer is a database server with a driver.
type sweptServer struct {
	name    string
	flavour mysqlenv.Flavour // empty for PostgreSQL
	// The second fixture is for personal stories, and may be empty.
	fixture, personalFixture string
	open                     func(w *trial, url string, dial dialFunc) *process
	// isVariant is set if the server shares most of its code with an earlier one.
	isVariant bool
	isWatched bool
}

// sweptServers lists the servers. A call of MySQL's adapter fails on the first one that makes it.
var sweptServers = []sweptServer{
	{name: "pgx", fixture: "postgresql/payments", open: openSweptPgx},
	{
		name: "database-sql", open: openSweptDatabaseSQL, isVariant: true,
		fixture: "postgresql/databasesql", personalFixture: "postgresql/databasesql",
	},
	sweptMySQL("mariadb", mysqlenv.MariaDB, false),
	sweptMySQL("watched-mariadb", mysqlenv.MariaDB, true),
	sweptMySQL("mysql", mysqlenv.MySQL, false),
	sweptMySQL("watched-mysql", mysqlenv.MySQL, true),
}

func sweptMySQL(name string, flavour mysqlenv.Flavour, isWatched bool) sweptServer {
	return sweptServer{
		name: name, flavour: flavour, fixture: "mysql/payments", personalFixture: "mysql/personal",
		isVariant: isWatched || flavour == mysqlenv.MySQL, isWatched: isWatched,
		open: func(w *trial, dsn string, dial dialFunc) *process {
			return openSweptMySQL(w, dsn, dial, isWatched)
		},
	}
}

// family returns the engine's name in a catalogue.
func (s sweptServer) family() string { return strings.Split(s.fixture, "/")[0] }

// scope returns the same text for servers on which calls with the same name run the same code.
func (s sweptServer) scope() string { return s.fixture }

func (s sweptServer) fixtureOf(story story) string {
	if story.personal {
		return s.personalFixture
	}
	return s.fixture
}

// tells reports whether a story runs on the server.
func (s sweptServer) tells(story story) bool {
	lacksFixture := story.personal && s.personalFixture == ""
	isForOthers := story.family != "" && story.family != s.family()
	isFirstWithFixture := story.personal && s.flavour == ""
	isNeeded := !s.isVariant || story.onVariants || isFirstWithFixture || tier.Full()
	return isNeeded && !lacksFixture && !isForOthers
}

// databases lets runs reuse databases, because creating one takes longer than a story. They last as
// long as the test.
type databases struct {
	test *testing.T
	free sync.Map // from a flavour and a fixture to a channel of URLs
}

// engine returns the engine of a server.
func (d *databases) engine(s sweptServer, l *load) sweepEngine {
	return func(w *trial) (*sql.DB, func(context.Context) *process) {
		fixture := s.fixtureOf(w.story)
		if fixture == "mysql/personal" {
			w.prefix = "app_"
		}
		if s.isWatched {
			w.watchedAs = "," + s.name
		}

		l.waiting.Add(1)
		defer l.waiting.Add(-1)
		url, outside := d.take(w, s.flavour, fixture)

		newProtocol := func() protocol { return new(postgresProtocol) }
		w.timeLiteral = func(t time.Time) string { return t.Format("'" + time.RFC3339 + "'") }
		if s.flavour != "" {
			newProtocol = func() protocol { return &mysqlProtocol{prepared: map[uint32]string{}} }
			w.timeLiteral = func(t time.Time) string { return fmt.Sprint(t.UnixMicro()) }
		}
		w.openUnswept = func() *process { return s.open(w, url, new(net.Dialer).DialContext) }
		return outside, func(alive context.Context) *process {
			return s.open(w, url, wireDialer(w, alive, l, newProtocol))
		}
	}
}

// take returns a database without any work, and empties it for another run if the trial passes.
func (d *databases) take(
	w *trial, flavour mysqlenv.Flavour, fixture string,
) (url string, outside *sql.DB) {
	found, _ := d.free.LoadOrStore(string(flavour)+fixture, make(chan string, runsPerServer))
	free := found.(chan string)
	select {
	case url = <-free:
	default:
		url = d.create(w, flavour, fixture)
	}

	driverName := "pgx"
	if flavour != "" {
		driverName = "mysql"
	}
	outside, err := sql.Open(driverName, url)
	must(w.T, err)
	outside.SetMaxOpenConns(1)

	w.Cleanup(func() {
		defer func() { _ = outside.Close() }()
		if w.Failed() {
			return
		}
		for _, table := range tablesOfWork(fixture) {
			_, err := outside.Exec("DELETE FROM " + table)
			must(w.T, err)
		}
		free <- url
	})
	return url, outside
}

func (d *databases) create(w *trial, flavour mysqlenv.Flavour, fixture string) string {
	// The fixture for database/sql reconciles the table charges.
	schema := strings.TrimRight(fixtures.Schema(fixture), "; \n") +
		"; CREATE TABLE applied (seq SERIAL, label VARCHAR(40))" +
		"; CREATE TABLE charges (id CHAR(36), created_at TIMESTAMP NULL)"
	if flavour == "" {
		return postgresenv.Migrated(d.test, schema).URL
	}

	database := mysqlenv.Shared(d.test, flavour).New(d.test)
	must(w.T, database.Run(w.Context(), schema))
	return database.DSN
}

var (
	createsTable = regexp.MustCompile(
		"(?m)^CREATE (?:UNLOGGED )?TABLE (?:IF NOT EXISTS )?[\"`](\\w+)")
	// seededTable matches the tables that a migration fills.
	seededTable = regexp.MustCompile(`(outbox_meta|outbox_schema|job_lock)$`)
)

func tablesOfWork(fixture string) []string {
	tables := []string{"applied"}
	for _, match := range createsTable.FindAllStringSubmatch(fixtures.Schema(fixture), -1) {
		if !seededTable.MatchString(match[1]) {
			tables = append(tables, match[1])
		}
	}
	return tables
}

func openSweptPgx(w *trial, url string, dial dialFunc) *process {
	config, err := pgxpool.ParseConfig(url)
	must(w.T, err)
	config.MaxConns = sweptPoolSize
	configurePostgreSQL(w, config.ConnConfig, dial)
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	must(w.T, err)
	w.Cleanup(pool.Close)

	type generated struct{ *postgres.Store }
	s := postgres.NewStore(pool)
	c := newCatalogue(postgres.Service, w.tapped(s))
	p := processOf(w, c, s.EnqueueVersions, struct {
		generated
		*catalogue
	}{generated{s}, c})
	return asProducer(p, pool.Begin, s.Enqueue)
}

func openSweptDatabaseSQL(w *trial, url string, dial dialFunc) *process {
	config, err := pgx.ParseConfig(url)
	must(w.T, err)
	configurePostgreSQL(w, config, dial)
	pool := limited(w, stdlib.OpenDB(*config))

	type generated struct{ *databasesql.Store }
	s := databasesql.NewStore(pool)
	c := newCatalogue(databasesql.Service, w.tapped(s))
	p := processOf(w, c, s.EnqueueVersions, struct {
		generated
		*catalogue
	}{generated{s}, c})
	return asProducer(p, beginOn(pool), s.Enqueue)
}

func configurePostgreSQL(w *trial, c *pgx.ConnConfig, dial dialFunc) {
	if w.isStrict {
		c.RuntimeParams["default_transaction_isolation"] = "repeatable read"
	}
	c.DialFunc, c.TLSConfig, c.Fallbacks = dial, nil, nil
}

func openSweptMySQL(w *trial, dsn string, dial dialFunc, isWatched bool) *process {
	config, err := mysqldriver.ParseDSN(dsn)
	must(w.T, err)
	config.DialFunc, config.Logger = dial, new(mysqldriver.NopLogger)
	connector, err := mysqldriver.NewConnector(config)
	must(w.T, err)
	if isWatched {
		connector = innodb.Watch(connector)
	}
	pool := limited(w, sql.OpenDB(connector))

	if w.personal {
		type generated struct{ *mysqlpersonal.Store }
		s := mysqlpersonal.NewStore(pool)
		c := newCatalogue(mysqlpersonal.Service, w.tapped(s))
		p := processOf(w, c, s.EnqueueVersions, struct {
			generated
			*catalogue
		}{generated{s}, c})
		return asProducer(p, beginOn(pool), s.Enqueue)
	}

	type generated struct{ *mysql.Store }
	s := mysql.NewStore(pool)
	c := newCatalogue(mysql.Service, w.tapped(s))
	p := processOf(w, c, s.EnqueueVersions, struct {
		generated
		*catalogue
	}{generated{s}, c})
	return asProducer(p, beginOn(pool), s.Enqueue)
}

const sweptPoolSize = 8

func limited(w *trial, db *sql.DB) *sql.DB {
	db.SetMaxOpenConns(sweptPoolSize)
	db.SetMaxIdleConns(sweptPoolSize)
	w.Cleanup(func() { _ = db.Close() })
	return db
}

func beginOn(pool *sql.DB) func(context.Context) (*sql.Tx, error) {
	return func(ctx context.Context) (*sql.Tx, error) { return pool.BeginTx(ctx, nil) }
}

// asProducer lets a process begin transactions of its own, and enqueue several events in one call.
func asProducer[Tx, E any](
	p *process, begin func(context.Context) (Tx, error),
	enqueue func(context.Context, Tx, ...E) ([]outbox.ID, error),
) *process {
	p.begin = func(ctx context.Context) (dbTx, error) {
		tx, err := begin(ctx)
		if err != nil {
			return nil, err
		}
		return wrap(tx), nil
	}
	p.enqueueAll = func(ctx context.Context, tx any, notes []note) error {
		var events []E
		for _, n := range notes {
			events = append(events, any(n).(E))
		}
		_, err := enqueue(ctx, tx.(Tx), events...)
		return err
	}
	if p.w.ownTransactions {
		p.transact = p.transactOnPool
	}
	return p
}

// transactOnPool is like Transact, but the store knows nothing of the transaction.
func (p *process) transactOnPool(ctx context.Context, f func(tx any) error) error {
	tx, err := p.begin(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback(ctx) }() // without effect after a commit
	if err := f(tx.unwrap()); err != nil {
		return err
	}
	return tx.Commit(ctx)
}
