package jobtest

import (
	"context"
	"database/sql"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

// Fill takes connections through db until the store's pool has none left. The pool has size
// connections, and may be a pgx pool that db draws from.
func Fill(ctx context.Context, store jobs.Store, db *sql.DB, size int) (release func()) {
	ctx, cancel := context.WithTimeout(ctx, eventually.Patience)
	defer cancel()
	var taken []*sql.Conn
	// SQLite's store always reports a spare connection, so db's own count is checked too.
	for ctx.Err() == nil && db.Stats().InUse < size && parts.Of(store).Jobs.Spare() {
		// The store may take the last connection first, so one attempt must not wait for long.
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		conn, err := db.Conn(attempt)
		cancel()
		if err == nil {
			taken = append(taken, conn)
		}
	}
	return func() {
		for _, conn := range taken {
			_ = conn.Close()
		}
	}
}
