package silence

import (
	"context"
	"fmt"
	"time"
)

// Postgres is a Session on PostgreSQL.
type Postgres struct {
	// Where selects the session from pg_stat_activity.
	Where string
	// Exec sends several statements in one message, and returns the number of the last one's rows.
	Exec      func(ctx context.Context, statements string) (int64, error)
	CloseConn func()
}

// asLoginRole precedes each statement. The role that logged in may see and end its own sessions,
// but a role that the pool has set may not.
const asLoginRole = "SET LOCAL ROLE NONE;\n"

// workingQuery has a row unless the session is missing or idle. A standby does not know the
// primary's sessions. A transaction cannot be recognised before it has taken its marker, so it may
// be any session that waits for a lock.
const workingQuery = `SELECT WHERE pg_catalog.pg_is_in_recovery() OR coalesce(
	(SELECT pg_catalog.bool_or((state LIKE 'idle%%'
			AND state_change < pg_catalog.now() - interval '%d ms') IS NOT TRUE)
		FROM pg_catalog.pg_stat_activity WHERE %s),
	EXISTS (SELECT FROM pg_catalog.pg_stat_activity
		WHERE usename = session_user AND datname = pg_catalog.current_database()
			AND wait_event_type = 'Lock' AND state_change < pg_catalog.now() - interval '2 s'))`

// IsWorking implements Session.
func (p Postgres) IsWorking(ctx context.Context, _, idle time.Duration) (bool, error) {
	rows, err := p.Exec(ctx, asLoginRole+fmt.Sprintf(workingQuery, idle.Milliseconds(), p.Where))
	return rows > 0, err
}

// End implements Session. After a failure, the server's limit on idleness ends the session.
func (p Postgres) End(ctx context.Context) {
	_, _ = p.Exec(ctx, asLoginRole+
		"SELECT pg_catalog.pg_terminate_backend(pid) FROM pg_catalog.pg_stat_activity WHERE "+
		p.Where)
}

// Close implements Session.
func (p Postgres) Close() { p.CloseConn() }
