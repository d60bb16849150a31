package pgxtx

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/runtime/silence"
)

// take gets a connection from pool, and passes over silent ones.
func take(ctx context.Context, pool *pgxpool.Pool) (*pgxpool.Conn, error) {
	return silence.Take(ctx, func() { dropIdle(pool) }, pool.Acquire)
}

// dropIdle closes the idle connections of pool. Unlike the pool's Reset, it spares a connection
// that is being opened, which may take longer than the time between two timeouts.
func dropIdle(pool *pgxpool.Pool) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for _, conn := range pool.AcquireAllIdle(ctx) {
		_ = conn.Conn().Close(ctx)
		conn.Release()
	}
}

// watchedConn implements silence.Conn.
type watchedConn struct{ t *tx }

func (c watchedConn) NoteCall() (isWaiting func() bool) {
	before, _ := c.t.lent.progress()
	return func() bool {
		steps, isInHandler := c.t.lent.progress()
		return steps == before && !isInHandler
	}
}

func (c watchedConn) Traffic() uint64 { return silence.Traffic(c.t.conn.PgConn().Conn()) }

func (c watchedConn) Cut() { _ = c.t.conn.PgConn().Conn().Close() }

func (c watchedConn) Inspect(ctx context.Context) (silence.Session, error) {
	extra, err := ExtraPool(ctx, c.t.pool.pool, 0)
	if err != nil {
		return nil, err
	}
	conn, err := extra.Acquire(ctx)
	if err != nil {
		go extra.Close() // it may wait for the attempt to connect
		return nil, err
	}

	return silence.Postgres{
		Where: c.t.sessions.Where(),
		Exec: func(ctx context.Context, statements string) (int64, error) {
			tag, err := conn.Exec(ctx, statements)
			return tag.RowsAffected(), err
		},
		CloseConn: func() {
			conn.Release()
			go extra.Close()
		},
	}, nil
}
