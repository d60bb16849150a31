package pgxtx

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/runtime/fault"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
)

// acquire replaces the pool's connections if it finds one that cannot write. It returns the next
// connection in any case, because the caller may only read.
func (p *Pool) acquire(ctx context.Context) (*pgxpool.Conn, error) {
	conn, err := take(ctx, p.pool)
	if err == nil && !announcesReadOnly(conn.Conn()) {
		p.writes.Store(true)
	} else if err == nil && p.writes.Load() && p.leaveIfReadOnly(ctx, conn.Conn()) {
		conn.Release()
		return take(ctx, p.pool)
	}
	return conn, err
}

// announcesReadOnly costs no round trip, but a pooler may have announced another server's state.
func announcesReadOnly(conn *pgx.Conn) bool {
	return conn.PgConn().ParameterStatus("in_hot_standby") == "on" ||
		conn.PgConn().ParameterStatus("default_transaction_read_only") == "on"
}

func (p *Pool) leaveIfReadOnly(ctx context.Context, conn *pgx.Conn) (readOnly bool) {
	_ = conn.QueryRow(ctx, handlertx.AskReadOnly, pgx.QueryExecModeExec).Scan(&readOnly)
	if readOnly {
		p.writes.Store(true)
		p.pool.Reset()
	}
	return readOnly
}

// checkFailure follows the rollback. A handler may have replaced the driver's error.
func (t *tx) checkFailure(err error, isHandler bool) error {
	if err != nil && !t.passed && !t.inUse() &&
		(handlertx.IsReadOnly(err) || isHandler && announcesReadOnly(t.conn)) &&
		t.pool.leaveIfReadOnly(t.ctx, t.conn) {
		return handlertx.MarkReadOnly(err)
	}
	if err != nil && !isHandler && !t.inUse() && t.conn.IsClosed() {
		return handlertx.MarkLost(err)
	}
	if err != nil && isHandler && !t.inUse() && t.metFault != fault.Own {
		return handlertx.WithCause(err, t.metFault)
	}
	return err
}
