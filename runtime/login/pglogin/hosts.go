package pglogin

import (
	"os"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// hostTimeout is the time that each of several hosts gets. It is well below the timeouts of the
// runtime's calls, so that a call can pass over two silent hosts.
const hostTimeout = 3 * time.Second

// limitEachHost keeps a silent host from using up a whole attempt to connect, which would then
// never reach the hosts after it. It keeps a timeout that the program or its operator has chosen.
func limitEachHost(c *pgx.ConnConfig) {
	isOtherHost := func(f *pgconn.FallbackConfig) bool {
		return f.Host != c.Host || f.Port != c.Port
	}
	hasTimeout := c.ConnectTimeout != 0 || strings.Contains(c.ConnString(), "connect_timeout") ||
		os.Getenv("PGCONNECT_TIMEOUT") != ""
	if !hasTimeout && slices.ContainsFunc(c.Fallbacks, isOtherHost) {
		c.ConnectTimeout = hostTimeout
	}
}
