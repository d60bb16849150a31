package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// compact does nothing, since autovacuum reclaims space.
func (s *Store) compact(context.Context) error { return nil }

func (s *Store) channel() string { return s.settings.Names.Channel() }

// Notify implements storage.Store.
func (s *Store) Notify(ctx context.Context, p storage.NotifyParams) (storage.NotifyResult, error) {
	return storage.NotifyResult{},
		s.failed("outbox: notify", s.notify(ctx, outboxdb.SendWakeup, p.Message))
}

// notify runs a statement that reads no table, and so needs no settings.
func (s *Store) notify(ctx context.Context, statement, message string) error {
	batch := &pgx.Batch{}
	batch.Queue(statement, s.channel(), message)
	return s.pool.SendBatch(ctx, batch).Close()
}

// Listen implements storage.Store.
func (s *Store) Listen(ctx context.Context, p storage.ListenParams) (storage.ListenResult, error) {
	return storage.ListenResult{},
		s.failed("outbox: listen", adapter.Listen(ctx, &listener{s: s}, p))
}

// listener implements adapter.Listener on a connection of its own.
type listener struct {
	s       *Store
	conn    *pgx.Conn
	release func() // nil unless the pool has to learn that the connection is gone
}

func (l *listener) Connect(ctx context.Context) (pooled bool, err error) {
	if err := l.s.pool.connect(ctx, l); err != nil {
		return false, err
	}
	pid, err := l.s.queriesOn(l.conn).BackendPID(ctx)
	return uint32(pid) != l.conn.PgConn().PID(), err
}

func (l *listener) Subscribe(ctx context.Context) error {
	_, err := l.conn.Exec(ctx, "LISTEN "+pgx.Identifier{l.s.channel()}.Sanitize())
	return err
}

func (l *listener) Send(ctx context.Context, message string) error {
	return l.s.notify(ctx, outboxdb.RingDoorbell, message)
}

func (l *listener) Receive(ctx context.Context) (string, error) {
	n, err := l.conn.WaitForNotification(ctx)
	if n == nil { // without an error, the pool's own OnNotification took it
		return "", err
	}
	return n.Payload, nil
}

func (l *listener) Close(ctx context.Context) {
	if l.conn != nil {
		_ = l.conn.Close(ctx)
	}
	if l.release != nil {
		l.release()
	}
}
