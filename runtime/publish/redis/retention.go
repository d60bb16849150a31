package outboxredis

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// Retention implements transport.Transport. It returns the retention that the stream's producer has
// recorded, or 0 if nobody seems to trim the stream. Otherwise, or if a group keeps the entries for
// longer, it returns errors.ErrUnsupported.
func (t *Transport) Retention(ctx context.Context, topic string) (time.Duration, error) {
	if err := t.env.Err(); err != nil {
		return 0, err
	}
	state, err := t.server.inspect(ctx, topic)
	if err != nil {
		return 0, setupError(err)
	}

	retention, err := t.recordedRetention(ctx, topic)
	if err != nil {
		return 0, setupError(err)
	}
	if retention == 0 {
		if first := timeOf(state.FirstEver); !first.IsZero() && time.Since(first) > 24*time.Hour {
			return 0, nil
		}
		return 0, errors.ErrUnsupported
	}
	for _, group := range state.Groups {
		if group.isOverdue(retention) {
			return 0, errors.ErrUnsupported
		}
	}
	return retention, nil
}

func retentionKey(stream string) string { return subject{stream: stream}.key(":retention") }

// recordedRetention returns the setting of the relay that trims a stream, or 0 if it is not known.
// Other processes, such as an operator's commands, may not have the same setting.
func (t *Transport) recordedRetention(ctx context.Context, stream string) (time.Duration, error) {
	text, err := t.server.get(ctx, retentionKey(stream))
	retention, _ := time.ParseDuration(text)
	return retention, err
}

// recordRetention runs SET with any further options. The key expires a day after the last relay has
// stopped trimming. Errors are ignored, because they only leave the retention unknown.
func (t *Transport) recordRetention(ctx context.Context, stream string, options ...any) {
	set := []any{"set", retentionKey(stream), t.config.Retention.String(), "ex", 24 * 60 * 60}
	set = append(set, options...)
	_, _ = t.server.call(ctx, func(c *client) (any, error) { return c.Do(ctx, set...).Result() })
}

// maintain trims a stream until ctx ends, and calls reportTried after each attempt. It logs only
// refusals, as the relay reports outages.
func (t *Transport) maintain(
	ctx context.Context, stream string, topology transport.Topology, reportTried func(),
) {
	log := cmp.Or(topology.Logger, slog.Default())
	interval := min(max(t.config.Retention/10, 100*time.Millisecond), time.Minute)
	for isLogged := false; ; {
		t.recordRetention(ctx, stream)
		before := max(0, time.Now().Add(-t.config.Retention).UnixMilli())
		err := t.server.run(ctx, trimScript, subject{stream: stream}, before).Err()
		if isRefusal(err) && !isLogged {
			log.Warn("outboxredis: the stream cannot be trimmed", "topic", stream, "error", err)
		}
		isLogged = isRefusal(err)

		// Replicas also leave and return while a topic has no events.
		_, _ = t.server.requiredReplicas(ctx, stream, t.config, topology)

		reportTried()
		if !waits.Sleep(ctx, interval) {
			return
		}
	}
}
