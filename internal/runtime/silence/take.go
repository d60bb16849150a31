package silence

import (
	"context"
	"time"
)

// ConnectTimeout is the time that a server gets to accept a connection. It leaves a sleeping
// serverless database enough time to wake.
const ConnectTimeout = 30 * time.Second

// IsSuspect reports whether the context of a failed call has ended after a long wait. The pool's
// idle connections may then be silent too, and each would use up another call. A short deadline is
// no such sign, and reconnecting after each one would add to an overload.
func IsSuspect(ctx context.Context, began time.Time) bool {
	return ctx.Err() != nil && time.Since(began) >= firstQuestion
}

// Take gets a connection from a pool. A pool's ping of an idle connection and its attempt to
// connect can both wait for ever, so Take starts again after ConnectTimeout. Each further try gets
// twice as long, because the program may have allowed its connections more time.
func Take[C any](
	ctx context.Context, dropIdle func(), take func(context.Context) (C, error),
) (C, error) {
	for limit := ConnectTimeout; ; limit *= 2 {
		began := time.Now()
		limited, cancel := context.WithTimeout(ctx, limit)
		conn, err := take(limited)
		wasInterrupted := err != nil && limited.Err() != nil
		if wasInterrupted && IsSuspect(limited, began) {
			dropIdle()
		}
		cancel()

		if !wasInterrupted || ctx.Err() != nil {
			return conn, err
		}
	}
}
