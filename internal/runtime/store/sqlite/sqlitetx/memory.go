package sqlitetx

import (
	"context"
	"database/sql"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

type rowQuerier interface {
	QueryRowContext(context.Context, string, ...any) *sql.Row
}

// memoryProbe records whether a pool's connections have separate in-memory databases.
type memoryProbe struct {
	once     sync.Once
	separate atomic.Bool
}

// checkShared returns an error if the pool's connections do not share their in-memory database.
// SQLite does not say whether they do, but a connection with a database of its own has no tables.
func (s *DB) checkShared(ctx context.Context, db rowQuerier) error {
	empty := hasNoTables(ctx, db)
	if !empty {
		s.memory.once.Do(func() {
			// If the database is shared, opening a connection can wait for the caller's own lock.
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			go func() {
				defer cancel()
				s.memory.separate.Store(s.hasEmptyConnection(ctx))
			}()
			<-ctx.Done()
		})
	}
	if empty || s.memory.separate.Load() {
		return fmt.Errorf("%w: it is in memory, and a connection has no tables: apply the "+
			"migrations, and call SetMaxOpenConns(1) unless all connections share the database",
			eventstore.ErrUnusable)
	}
	return nil
}

// hasEmptyConnection reports whether either of two of the pool's connections has no tables. It
// removes such a connection from the pool.
func (s *DB) hasEmptyConnection(ctx context.Context) (empty bool) {
	for i := 0; i < 2 && !empty; i++ {
		conn, err := s.pool.Conn(ctx)
		if err != nil {
			return false
		}
		defer func() { _ = conn.Close() }()
		_ = withoutWaiting(ctx, conn, func() error {
			empty = hasNoTables(ctx, conn)
			return nil
		})
		if empty {
			discard(conn)
		}
	}
	return empty
}

// hasNoTables returns false after an error, since only a shared database can be locked.
func hasNoTables(ctx context.Context, db rowQuerier) bool {
	var n int
	err := db.QueryRowContext(ctx, "SELECT count(*) FROM sqlite_master").Scan(&n)
	return err == nil && n == 0
}
