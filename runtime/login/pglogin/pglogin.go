// Package pglogin opens PostgreSQL pools whose credentials can change while the program runs.
package pglogin

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// Config says where the credentials come from. Each new connection reads the user, the password and
// the certificate files again. The pool keeps its first address and options, so that it never has
// connections to two databases. Errors do not quote the URL.
type Config struct {
	// Variable names the environment variable that holds the URL. With the suffix _FILE, the
	// variable names a file that holds the URL.
	Variable string
	// Token, if set, returns the password for a new connection. The address is "host:port".
	Token func(ctx context.Context, address, user string) (string, error)
}

// Pool returns a new pool, without connecting.
func (c Config) Pool() (*pgxpool.Pool, error) { return c.PoolOfSize(0) }

// PoolOfSize is like Pool, but the pool has up to size connections unless the URL sets
// pool_max_conns. A size of zero selects pgx's default, which depends on the number of CPUs.
func (c Config) PoolOfSize(size int32) (*pgxpool.Pool, error) {
	config, err := c.parse()
	if err != nil {
		return nil, err
	}
	if size != 0 && !strings.Contains(config.ConnString(), "pool_max_conns") {
		config.MaxConns = size
	}
	c.Configure(config)
	return pgxpool.NewWithConfig(context.Background(), config)
}

// DB is Pool for database/sql.
func (c Config) DB() (*sql.DB, error) {
	config, err := c.parse()
	if err != nil {
		return nil, err
	}
	c.Configure(config)
	before := stdlib.OptionBeforeConnect(config.BeforeConnect)
	return sql.OpenDB(connector{stdlib.GetConnector(*config.ConnConfig, before)}), nil
}

// connector tells package pgsql, by the name of its type, that no hook changes new sessions.
type connector struct{ driver.Connector }

// Check opens and closes a connection, for service.Config.CheckLogin.
func (c Config) Check(ctx context.Context) error {
	config, err := c.parse()
	if err == nil {
		err = c.setToken(ctx, config.ConnConfig)
	}
	if err != nil {
		return err
	}
	conn, err := pgx.ConnectConfig(ctx, config.ConnConfig)
	if err != nil {
		return err
	}
	return conn.Close(ctx)
}

func (c Config) parse() (*pgxpool.Config, error) {
	var env transport.Env
	url := env.Secret(c.Variable)
	if err := env.Err(); err != nil {
		return nil, err
	}
	config, err := pgxpool.ParseConfig(url)
	if err != nil { // which can quote the password
		return nil, fmt.Errorf("%s is invalid; check its form, options and certificate files",
			c.Variable)
	}
	return config, nil
}
