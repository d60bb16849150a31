package inbox

import (
	"context"
	"log/slog"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/logs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Middleware wraps a handler inside its transaction. It should call next once, with ctx or a
// derived context. Returning an error rolls the transaction back; returning nil without calling
// next records the event as handled. Middleware is not called for duplicates.
//
// The context carries the message's trace (see outbox.Traceparent). The inbox recovers panics and
// returns them as a *PanicError.
type Middleware func(
	ctx context.Context, m *outbox.Message, next func(ctx context.Context) error,
) error

// Timeout returns middleware that cancels the handler's context after limit. A resulting error
// counts as an attempt. With Config.CancelSlowAfter, so does a handler that is still running two
// seconds later, whose transaction is rolled back.
func Timeout(limit time.Duration) Middleware {
	return func(ctx context.Context, _ *outbox.Message, next func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		return next(ctx)
	}
}

// Logging returns middleware that logs each handler call at debug level, with the event's type and
// id, the duration and the error. Subscribers also log failures.
func Logging(logger *slog.Logger) Middleware {
	return func(ctx context.Context, m *outbox.Message, next func(context.Context) error) error {
		began := time.Now()
		err := next(ctx)
		if logger.Enabled(ctx, slog.LevelDebug) {
			logs.WithHeadersOf(ctx, logger).DebugContext(ctx, "an event was handled",
				"event", m, "took", time.Since(began), "error", err)
		}
		return err
	}
}
