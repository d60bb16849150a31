package pgsql

import (
	"context"
	"database/sql"
	"sync/atomic"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/silence"
	"github.com/outboxgen/outboxgen/internal/runtime/sqlconn"
)

// marker lets another connection find a handler's transaction, and end it. database/sql cannot
// interrupt a statement that was started without the handler's context.
type marker struct {
	handlertx.Marker
	pool *sql.DB
	used atomic.Bool // Interrupt has been called
}

func newMarker(pool *sql.DB) *marker { return &marker{Marker: handlertx.NewMarker(), pool: pool} }

// Interrupt implements handlertx.Tx. It uses the connection that handlers leave free.
func (m *marker) Interrupt(ctx context.Context) {
	m.used.Store(true)
	ctx, cancel := handlertx.CleanUp(ctx)
	defer cancel()
	m.sessionThrough(m.pool).End(ctx)
}

// sessionThrough returns the marked session, as the connections of db see it. Its Close closes db.
func (m *marker) sessionThrough(db *sql.DB) silence.Postgres {
	return silence.Postgres{
		Where: m.Where(),
		Exec: func(ctx context.Context, statements string) (int64, error) {
			result, err := run(ctx, db, Statement{SQL: statements})
			return result.Affected, err
		},
		CloseConn: func() { _ = db.Close() },
	}
}

// watchedConn implements silence.Conn.
type watchedConn struct {
	sqlconn.Link
	marker *marker
}

func (c watchedConn) Traffic() uint64 { return silence.Traffic(c.Socket()) }

func (c watchedConn) Inspect(ctx context.Context) (silence.Session, error) {
	extra, err := sqlconn.ConnectExtra(ctx, c.marker.pool)
	return c.marker.sessionThrough(extra), err
}
