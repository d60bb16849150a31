package outboxredis

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/waits"
)

// Retention implements transport.Transport. It returns TransportConfig.Retention, or
// errors.ErrUnsupported if a group already keeps the stream's entries for longer than that.
func (t *Transport) Retention(ctx context.Context, topic string) (time.Duration, error) {
	if err := t.env.Err(); err != nil {
		return 0, err
	}
	state, err := t.server.inspect(ctx, topic)
	for _, group := range state.Groups {
		if group.isOverdue(t.config.Retention) {
			return 0, errors.ErrUnsupported
		}
	}
	return t.config.Retention, setupError(err)
}

// keepTrimming trims a stream until ctx ends. It logs only refusals, as the relay reports outages.
func (t *Transport) keepTrimming(ctx context.Context, stream string) {
	interval := min(max(t.config.Retention/10, 100*time.Millisecond), time.Minute)
	for isLogged := false; ctx.Err() == nil; waits.Sleep(ctx, interval) {
		before := max(0, time.Now().Add(-t.config.Retention).UnixMilli())
		err := t.server.run(ctx, trimScript, subject{stream: stream}, before).Err()
		if isRefusal(err) && !isLogged {
			slog.Warn("outboxredis: the stream cannot be trimmed", "topic", stream, "error", err)
		}
		isLogged = isRefusal(err)
	}
}
