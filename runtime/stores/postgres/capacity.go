package outboxpostgres

import (
	"context"
	"strconv"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outboxgen/outboxgen/internal/runtime/connbudget"
)

// reportCapacity makes new connections tell the budget how full their server is.
func reportCapacity(c *pgx.ConnConfig, member *connbudget.Member) {
	onError, after := c.OnPgError, c.AfterConnect
	c.OnPgError = func(conn *pgconn.PgConn, err *pgconn.PgError) bool {
		const tooManyConnections = "53300"
		if err.Code == tooManyConnections {
			member.Refused(scopeOf(err))
		}
		return onError == nil || onError(conn, err)
	}
	c.AfterConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		if after != nil {
			if err := after(ctx, conn); err != nil {
				return err
			}
		}
		if member.ShouldCount(true) {
			return countConnections(ctx, conn, member)
		}
		return nil
	}
}

// scopeOf tells the limits apart by the server's routine, because the message may be translated.
func scopeOf(refusal *pgconn.PgError) connbudget.Scope {
	switch refusal.Routine {
	case "InitializeSessionUserId":
		return connbudget.OfRole
	case "CheckMyDatabase":
		return connbudget.OfDatabase
	}
	return connbudget.OfServer
}

const countQuery = `SELECT pg_catalog.pg_backend_pid(), ` + connbudget.AllowedOnPostgres + `,
	pg_catalog.count(*) FROM pg_catalog.pg_stat_get_activity(NULL)
	WHERE datid IS NOT NULL AND usesysid IS NOT NULL`

// countConnections returns an error only if the connection has broken. A server may deny the
// query, and the budget then learns from refusals alone.
func countConnections(ctx context.Context, conn *pgconn.PgConn, member *connbudget.Member) error {
	r := conn.ExecParams(ctx, countQuery, nil, nil, nil, nil).Read()
	if conn.IsClosed() {
		return r.Err
	}
	if r.Err != nil || len(r.Rows) != 1 {
		return nil
	}
	column := func(i int) int {
		n, _ := strconv.Atoi(string(r.Rows[0][i])) // all columns are integers
		return n
	}
	if column(0) == int(conn.PID()) { // a pooler's clients do not count towards the server's limit
		member.Counted(column(1), column(2))
	}
	return nil
}
