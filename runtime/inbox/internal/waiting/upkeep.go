package waiting

import (
	"context"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/runtime/backoff"
	"github.com/outboxgen/outboxgen/runtime/inbox/internal/dbcall"
	"github.com/outboxgen/outboxgen/runtime/internal/env"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// upkeepRetrier stands in for a subscriber's Retrier, for an inbox that has no subscriber.
func (w *Store[Tx]) upkeepRetrier() *Retrier {
	handle := func(ctx context.Context, h Handler, m *outbox.Message) (_ Outcome, err error) {
		ctx, cancel := context.WithTimeout(ctx, upkeepTimeout)
		defer cancel()
		running := env.BeginAttempt(ctx, w.consumer, m)
		defer func() { running.End(err) }()
		return h.Handle(ctx, m)
	}
	try := func(ctx context.Context, m *outbox.Message, n int) (Outcome, time.Duration, error) {
		outcome, err := handle(ctx, w.inbox.Handler(), m)
		return outcome, backoff.Delay(n, time.Second, time.Minute), err
	}
	return &Retrier{store: w, config: RetryConfig{Attempt: try, Replay: handle}}
}

// sweepChunk is how many dead messages one call of sweep checks.
const sweepChunk = 1000

// Sweep deletes dead messages whose events another delivery has applied. Each call continues where
// the previous one stopped.
func (w *Store[Tx]) Sweep(ctx context.Context) error {
	r, err := dbcall.Do(ctx, w.db.CheckDeadMessages,
		CheckDeadMessagesParams{Consumer: w.consumer, After: w.swept, Limit: sweepChunk})
	if err != nil {
		return fmt.Errorf("inbox: check dead messages: %w", err)
	}
	w.replays.anyDead = w.swept > 0 || len(r.Handled) > 0
	var applied []int64
	for number, handled := range r.Handled {
		w.swept = max(w.swept, number)
		if handled {
			applied = append(applied, number)
		}
	}
	if len(r.Handled) < sweepChunk {
		w.swept = 0
	}
	if len(applied) == 0 {
		return nil
	}
	return w.Resolve(ctx, applied...)
}
