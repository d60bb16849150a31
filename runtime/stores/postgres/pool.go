// Package outboxpostgres opens the pools of a service with several PostgreSQL stores; see package
// stores.
//
// A pool's connections serve one store. One further connection to each database looks for the work
// of its idle stores, and receives their wake-ups.
package outboxpostgres

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/outboxgen/outboxgen/internal/runtime/connbudget"
	"github.com/outboxgen/outboxgen/runtime/login/pglogin"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

// Pool returns a pool for a store, without connecting. Unless the URL sets pool_max_conns, it has
// up to 10 connections, and one more for each job worker. Each function of configure may change the
// settings, for example to add a tracer or a BeforeConnect hook.
//
// The search path of a store with a schema is that schema, followed by the URL's search_path. Add
// search_path=public to the URL to use the extensions in that schema.
func Pool(db *stores.Database, configure ...func(*pgxpool.Config)) (*pgxpool.Pool, error) {
	s := connbudget.Of(db.Link)
	c, err := configOf(db, s, configure)
	if err != nil {
		return nil, err
	}
	member := s.Member()
	reportCapacity(c.ConnConfig, member)
	pool, err := newPool(c, member)
	if err == nil {
		s.Add(member, pgxPool{pool})
	}
	return pool, err
}

// DB is Pool for a catalogue with "driver: database/sql". Of the pool's own settings, it uses
// MaxConns and BeforeConnect.
func DB(db *stores.Database, configure ...func(*pgxpool.Config)) (*sql.DB, error) {
	s := connbudget.Of(db.Link)
	c, err := configOf(db, s, configure)
	if err != nil {
		return nil, err
	}
	member := s.Member()
	reportCapacity(c.ConnConfig, member)
	connector := stdlib.GetConnector(*c.ConnConfig, stdlib.OptionBeforeConnect(c.BeforeConnect),
		stdlib.OptionResetSession(func(ctx context.Context, _ *pgx.Conn) error {
			return member.CheckReuse(ctx)
		}))
	return s.OpenDB(member, connector, int(c.MaxConns), unwrapped), nil
}

// unwrapped is like connbudget.Wrap, but leaves pgx's connection within reach of the store.
func unwrapped(c driver.Conn, _ *connbudget.Member, closed func()) driver.Conn {
	done := c.(*stdlib.Conn).Conn().PgConn().CleanupDone()
	go func() { <-done; closed() }()
	return c
}

// configOf returns the settings of a store's pool, and tells s how to watch the store.
func configOf(
	db *stores.Database, s *connbudget.Pools, configure []func(*pgxpool.Config),
) (*pgxpool.Config, error) {
	c, err := pgxpool.ParseConfig(db.URL)
	if err != nil { // which can quote the password
		return nil, errors.New("outboxpostgres: the URL is invalid; check its form, options and " +
			"certificate files")
	}
	if !strings.Contains(db.URL, "pool_max_conns") {
		c.MaxConns = int32(s.PoolSize())
	}
	c.MaxConnIdleTime, c.HealthCheckPeriod = connbudget.IdleTime, connbudget.IdleTime/2
	for _, change := range configure {
		change(c)
	}
	c.MinConns, c.MinIdleConns = 0, 0 // the budget must be able to close any connection
	hasTimeout := c.ConnConfig.ConnectTimeout != 0
	pglogin.Config{}.Configure(c) // certificates can change while the URL stays the same
	if !hasTimeout {              // Configure sets a shorter one for several hosts
		const longest = 10 * time.Second
		c.ConnConfig.ConnectTimeout = min(cmp.Or(c.ConnConfig.ConnectTimeout, longest), longest)
	}
	s.Server = fmt.Sprint(c.ConnConfig.Host, ":", c.ConnConfig.Port)
	s.Role, s.Database = c.ConnConfig.User, c.ConnConfig.Database
	server := server{c.ConnConfig.Copy(), c.BeforeConnect}
	s.SetPostgres(&connbudget.Postgres{
		Key: fmt.Sprintf("%q", []string{db.URL, c.ConnConfig.Host, fmt.Sprint(c.ConnConfig.Port),
			c.ConnConfig.Database, c.ConnConfig.User, c.ConnConfig.RuntimeParams["search_path"]}),
		Watch:        server.watch,
		CreateSchema: func(ctx context.Context) error { return server.create(ctx, db.Schema) },
	})
	if db.Schema != "" {
		useSchema(c.ConnConfig, db.Schema)
	}
	return c, nil
}

// useSchema sets the search path at login, so that RESET and DISCARD keep it.
func useSchema(c *pgx.ConnConfig, schema string) {
	path := pgx.Identifier{schema}.Sanitize()
	if rest := c.RuntimeParams["search_path"]; rest != "" {
		path += ", " + rest
	}
	c.RuntimeParams["search_path"] = path
	after := c.AfterConnect
	c.AfterConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		if after != nil {
			if err := after(ctx, conn); err != nil {
				return err
			}
		}
		r := conn.ExecParams(ctx, "SELECT pg_catalog.current_setting('search_path')",
			nil, nil, nil, nil).Read()
		if r.Err == nil && string(r.Rows[0][0]) != path { // the store would use another's tables
			return errors.New("outboxpostgres: a pooler or a hook has changed the search_path; " +
				"connect a store with a schema directly")
		}
		return r.Err
	}
}

// server opens connections that belong to no store.
type server struct {
	config *pgx.ConnConfig
	before func(context.Context, *pgx.ConnConfig) error
}

func (s server) connect(ctx context.Context, notify pgconn.NotificationHandler) (*pgx.Conn, error) {
	c := s.config.Copy()
	if err := s.before(ctx, c); err != nil {
		return nil, err
	}
	// Nothing is prepared, since each schema would need its own plan.
	c.DefaultQueryExecMode, c.Tracer, c.OnNotification = pgx.QueryExecModeExec, nil, notify
	return pgx.ConnectConfig(ctx, c)
}

func (s server) create(ctx context.Context, schema string) error {
	if schema == "" {
		return nil
	}
	conn, err := s.connect(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	exists := func() (found bool) {
		const query = "SELECT EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname = $1)"
		return conn.QueryRow(ctx, query, schema).Scan(&found) == nil && found
	}
	if exists() { // IF NOT EXISTS would need the right to create one
		return nil
	}
	_, err = conn.Exec(ctx, "CREATE SCHEMA "+pgx.Identifier{schema}.Sanitize())
	if err != nil && exists() { // another process was faster
		return nil
	}
	return err
}

// pgxPool implements connbudget.Pool.
type pgxPool struct{ *pgxpool.Pool }

func (p pgxPool) Count() (open, idle int) {
	s := p.Stat()
	return int(s.TotalConns()), int(s.IdleConns())
}

func (p pgxPool) CloseIdle(n int) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for i, conn := range p.AcquireAllIdle(ctx) {
		if i < n {
			_ = conn.Hijack().Close(ctx) // the pool would close it only later
		} else {
			conn.Release()
		}
	}
}
