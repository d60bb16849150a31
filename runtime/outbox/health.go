package outbox

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/ledger"
)

// health logs when one of the relay's tasks begins to fail and when it works again: two lines for
// an outage, however many attempts fall into it.
type health struct {
	warned sync.Map // the store's warnings that were logged
	logger *slog.Logger

	mu      sync.Mutex
	failing map[string]time.Time // since when, by task
}

func newHealth(logger *slog.Logger) *health {
	return &health{logger: logger, failing: map[string]time.Time{}}
}

// report notes the result of an attempt at a task. It ignores attempts that ended because ctx did.
func (h *health) report(ctx context.Context, task string, err error) {
	if ctx.Err() != nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	since, failing := h.failing[task]
	switch {
	case err != nil && !failing:
		h.failing[task] = time.Now()
		h.logger.Warn("outbox: "+task+" failed; retrying", "error", err)
	case err == nil && failing:
		delete(h.failing, task)
		h.logger.Info("outbox: "+task+" works again", "after",
			time.Since(since).Round(time.Millisecond))
	}
}

func (h *health) isFailing(task string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, failing := h.failing[task]
	return failing
}

// bounded calls f with a context that ends after limit. If f does not return in time, its
// connection may be broken without an error, as happens after a failover, and others may be, too.
// The store then closes its connections. It also does so if a connection cannot write.
func bounded(
	ctx context.Context, store *eventstore.Core, limit time.Duration,
	f func(ctx context.Context) error,
) error {
	call := waits.Watch(ctx, "relay database call", limit)
	defer call.Done()
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := f(limited)
	if err != nil && ctx.Err() == nil && (limited.Err() != nil || handlertx.IsReadOnly(err)) {
		call.Beat()
		reset, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
		defer cancel()
		if _, failed := store.Reset(reset, eventstore.ResetParams{}); failed != nil {
			err = errors.Join(err, failed)
		}
	}
	return err
}

// The tasks of a relay, as its log names them.
const (
	joining  = "joining the relays"
	renewing = "renewing the lease"
	reading  = "reading events"
	settling = "settling events"
	// The database refuses to settle this event, so it is settled apart from the others.
	settlingOne = "settling a single event"
	listening   = "listening for other processes (polling continues)"
	delaying    = "moving delayed events into the outbox"
	tidying     = "table maintenance"
	counting    = "counting the backlog"
	reporting   = "reporting unreachable topics"
)

// logTopic logs that the circuit breaker of a topic has opened or closed.
func logTopic(logger *slog.Logger, c ledger.TopicChange) {
	switch {
	case c.GaveUp:
		logger.Error("outbox: the publisher is permanently closed; restart the process to resume "+
			"publishing", "error", c.Err)
	case errors.Is(c.Err, relayed.ErrDatabase):
		logger.Warn("outbox: a consumer cannot use its database; retrying the topic's events one "+
			"at a time", "topic", c.Topic, "error", c.Err)
	case c.Err != nil:
		logger.Warn("outbox: a topic cannot be reached; retrying its events one at a time",
			"topic", c.Topic, "error", c.Err, "try at least every", ledger.ProbeInterval)
	case c.Gone:
		logger.Info("outbox: an unreachable topic has no more pending events",
			"topic", c.Topic, "after", c.After)
	default:
		logger.Info("outbox: a topic can be reached again", "topic", c.Topic, "after", c.After)
	}
}
