package pgsql

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"sync/atomic"

	"github.com/outboxgen/outboxgen/runtime/internal/handlertx"
)

// marker lets another connection find a handler's transaction by an advisory lock, and end it.
// database/sql cannot interrupt a statement that was started without the handler's context. Unlike
// a process id, the lock cannot identify an unrelated session behind a pooler or after a failover.
type marker struct {
	pool *sql.DB
	key  int64
	used atomic.Bool // Interrupt has been called
}

func newMarker(pool *sql.DB) *marker {
	// A key that is always a bigint gives the statement one entry in pg_stat_statements.
	return &marker{pool: pool, key: rand.Int64() | 1<<62}
}

// lock returns the statement that marks the transaction.
func (m *marker) lock() string {
	return fmt.Sprintf("SELECT pg_catalog.pg_try_advisory_xact_lock(%d)", m.key)
}

// Interrupt implements handlertx.Tx. It uses the connection that handlers leave free. The role that
// logged in may end its own sessions, but a role that the pool has set may not.
func (m *marker) Interrupt(ctx context.Context) {
	m.used.Store(true)
	ctx, cancel := handlertx.CleanUp(ctx)
	defer cancel()
	_, _ = m.pool.ExecContext(ctx, fmt.Sprintf(`SET LOCAL ROLE NONE;
		SELECT pg_catalog.pg_terminate_backend(pid)
		FROM pg_catalog.pg_locks WHERE locktype = 'advisory' AND objsubid = 1
		AND classid::bigint = %d AND objid::bigint = %d`, m.key>>32, uint32(m.key)))
}
