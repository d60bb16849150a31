package pgxtx

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgxwait"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/replication"
)

// SetBarrier makes the runtime wait for the disk and any synchronous standby before it acts on rows
// that it has read from a store. Call it before the store is used.
func SetBarrier(store *eventstore.Instance, pool *pgxpool.Pool) {
	if pool != nil { // a store for unit tests has no database
		store.SetBarrier(replication.NewBarrier(barrierDriver{pool}))
		store.DropIdle = func() { dropIdle(pool) }
	}
}

// barrierDriver implements replication.Driver.
type barrierDriver struct{ pool *pgxpool.Pool }

func (d barrierDriver) Query(ctx context.Context, query string) (string, error) {
	result, err := d.run(ctx, query)
	return result.Value, err
}

func (d barrierDriver) Exec(ctx context.Context, statements string) (int64, error) {
	result, err := d.run(ctx, statements)
	return result.Rows, err
}

func (d barrierDriver) run(ctx context.Context, statements string) (pgxwait.Result, error) {
	conn, err := take(ctx, d.pool)
	if err != nil {
		return pgxwait.Result{}, err
	}
	defer conn.Release()
	return pgxwait.Run(ctx, conn.Conn().PgConn(), statements)
}

func (d barrierDriver) Reset() { d.pool.Reset() }

func (barrierDriver) ExecIn(ctx context.Context, tx any, statement string) (int64, error) {
	if h, ok := tx.(*handle); ok && h.t.guarded {
		return 0, nil
	}
	tag, err := tx.(pgx.Tx).Exec(ctx, statement)
	return tag.RowsAffected(), err
}
