package pglogin

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outboxgen/outboxgen/internal/runtime/silence"
)

// hostTimeout is the time that each of several hosts gets. It is well below the timeouts of the
// runtime's calls, so that a call can pass over two silent hosts.
const hostTimeout = 3 * time.Second

// pingAfter is the idle time after which pgx pings a connection by default.
const pingAfter = time.Second

// maxIdleTime removes the connections to a silent host from a pool of database/sql, whose ping
// has no timeout of its own.
const maxIdleTime = 10 * time.Second

func hasSeveralHosts(c *pgx.ConnConfig) bool {
	return slices.ContainsFunc(c.Fallbacks, func(f *pgconn.FallbackConfig) bool {
		return f.Host != c.Host || f.Port != c.Port
	})
}

// limitEachHost keeps a silent host from using up a whole attempt to connect, which would then
// never reach the hosts after it. Attempts to reach a single silent host would fill the pool. It
// keeps a timeout that the program or its operator has chosen.
func limitEachHost(c *pgx.ConnConfig) {
	switch {
	case c.ConnectTimeout != 0, namesTimeout(c):
	case hasSeveralHosts(c):
		c.ConnectTimeout = hostTimeout
	default:
		c.ConnectTimeout = silence.ConnectTimeout
	}
}

func namesTimeout(c *pgx.ConnConfig) bool {
	return strings.Contains(c.ConnString(), "connect_timeout") ||
		os.Getenv("PGCONNECT_TIMEOUT") != ""
}

// limitEachAddress is limitEachHost for one attempt to connect to a name with several addresses,
// which pgx also tries in turn. The attempt then uses the addresses that were found here.
func limitEachAddress(ctx context.Context, c *pgx.ConnConfig) {
	isSocket := filepath.IsAbs(c.Host)
	if c.ConnectTimeout != silence.ConnectTimeout || namesTimeout(c) || isSocket ||
		hasSeveralHosts(c) {
		return
	}

	addresses, err := c.LookupFunc(ctx, c.Host)
	c.LookupFunc = func(context.Context, string) ([]string, error) { return addresses, err }
	if len(addresses) > 1 {
		c.ConnectTimeout = hostTimeout
	}
}

// pinger replaces a pool's own ping. That has no timeout, so each idle connection to a silent host
// would use up one call.
type pinger struct {
	timeout time.Duration              // zero if the program wants no timeout
	missed  atomic.Pointer[missedPing] // the last ping that timed out
}

type missedPing struct {
	address string
	at      time.Time
}

func newPinger(c *pgx.ConnConfig) *pinger {
	if !hasSeveralHosts(c) {
		return &pinger{timeout: min(c.ConnectTimeout, hostTimeout)}
	}
	return &pinger{timeout: c.ConnectTimeout}
}

// ping reports whether the pool must still ping a connection. If the host is silent, ping closes
// the connection, so that the pool's ping fails at once and the pool takes another connection.
func (p *pinger) ping(ctx context.Context, conn *pgx.Conn, idle time.Duration) (isLeftToPool bool) {
	if p.timeout == 0 {
		return true
	}

	address := conn.PgConn().Conn().RemoteAddr().String()
	last := p.missed.Load()
	if last != nil && last.address == address && idle > time.Since(last.at) {
		_ = conn.Close(ctx)
		return true
	}

	limited, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	err := conn.Ping(limited) // a failure closes the connection
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		p.missed.Store(&missedPing{address, time.Now()})
	}
	return err != nil
}
