package handlertx

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// Expire rolls tx back when ctx ends, unless stop is called first. The transaction must not be
// bound to ctx, because database/sql's own rollback would hide an earlier commit by the handler.
//
// End rolls back at once, and reports whether the handler had already called Commit or Rollback.
func Expire(ctx context.Context, tx *sql.Tx) (end, stop func() bool) {
	end = sync.OnceValue(func() bool { return errors.Is(tx.Rollback(), sql.ErrTxDone) })
	return end, context.AfterFunc(ctx, func() { end() })
}

// interruptIfLate interrupts tx if it outlasts ctx by a second, because its handler ignores the
// context. The transaction could no longer commit, but would keep its locks and its connection.
func interruptIfLate(ctx context.Context, tx Tx) (interrupted *atomic.Bool, stop func()) {
	interrupted, over := new(atomic.Bool), make(chan struct{})
	unwatch := context.AfterFunc(ctx, func() {
		for try := 1; ; try++ {
			select {
			case <-over:
				return
			case <-time.After(waits.BackoffBound(try, time.Second, time.Minute)):
				interrupted.Store(true)
				tx.Interrupt(ctx)
			}
		}
	})
	return interrupted, func() { unwatch(); close(over) }
}
