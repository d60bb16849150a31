// Package census completes the counts on which alerts depend.
//
// A count with a limit is cheap, but healthy rows can use up the limit and hide a row that needs
// attention. A count that reaches its limit is therefore repeated over all rows. That can be slow,
// so its result is reused for a hundred times as long as it took.
package census

import (
	"context"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

const (
	unlimited = math.MaxInt32
	// maxTime limits the wait for a full count, as does half of the caller's remaining time.
	maxTime = 10 * time.Second
	// maxBackground ends a count in the background, whose connection may have stopped answering.
	maxBackground = 15 * time.Minute
	// maxReuse limits the age of a reused result, and so the delay of an alert.
	maxReuse = 5 * time.Minute
	// retryDelay follows a full count that has failed.
	retryDelay = 2 * time.Minute
)

// Census remembers full counts. The zero value is ready, and it is safe for concurrent use.
type Census struct {
	// LimitedOnly turns full counts off. Set it before the first use.
	LimitedOnly bool

	full      sync.Map // of fullCount, by subject
	truncated sync.Map // by subject, the time of the last result, if that stopped at its limit

	lifetime atomic.Pointer[context.Context] // see ContinueDuring
	counting atomic.Bool                     // a full count is running in the background
}

// ContinueDuring lets a slow full count continue in the background until ctx ends, so that a later
// call of Count has its result. Only one such count runs at a time, since each holds a connection.
func (c *Census) ContinueDuring(ctx context.Context) { c.lifetime.Store(&ctx) }

type fullCount struct {
	result any // nil if the count has failed, or if the first one is still running
	until  time.Time
}

// Count calls count with the limit, and completes the result if count has read that many rows. If
// the full count fails, it returns the limited one, and c becomes Partial. With a limit of 0, it
// counts all rows afresh, however long that takes. The subject identifies the count within c, and
// appears in logs. Callers must not modify the result. After ContinueDuring, count may run
// concurrently and outlast the call; Count meanwhile returns the previous full count, if any.
func Count[T any](
	ctx context.Context, c *Census, subject string, limit int,
	count func(ctx context.Context, limit int) (result T, rows int, err error),
) (T, error) {
	return CountAtMostEvery(ctx, c, 0, subject, limit, count)
}

// CountAtMostEvery is like Count, but reuses a full count for at least the given time.
func CountAtMostEvery[T any](
	ctx context.Context, c *Census, minReuse time.Duration, subject string, limit int,
	count func(ctx context.Context, limit int) (result T, rows int, err error),
) (T, error) {
	if limit == 0 {
		result, _, err := count(ctx, unlimited)
		return result, err
	}
	limited, rows, err := count(ctx, limit)
	if err != nil || c.LimitedOnly {
		return limited, err
	}
	if rows < limit {
		c.full.Delete(subject)
		c.truncated.Delete(subject)
		return limited, nil
	}
	stored, _ := c.full.LoadOrStore(subject, fullCount{})
	if !time.Now().Before(stored.(fullCount).until) {
		c.run(ctx, func(ctx context.Context) {
			began := time.Now()
			result, _, err := count(ctx, unlimited)
			reuse := min(max(minReuse, 100*time.Since(began)), maxReuse)
			full := fullCount{result, time.Now().Add(reuse)}
			if err != nil {
				full = fullCount{until: time.Now().Add(retryDelay)}
			}
			if err != nil && ctx.Err() != context.Canceled {
				slog.WarnContext(ctx, "outbox: a count is incomplete, so alerts can miss a problem",
					"subject", subject, "counted", rows, "error", err)
			}
			c.full.Store(subject, full)
		})
		stored, _ = c.full.Load(subject)
	}
	full, _ := stored.(fullCount)
	if result, ok := full.result.(T); ok {
		c.truncated.Delete(subject)
		return result, nil
	}
	c.truncated.Store(subject, time.Now())
	return limited, nil
}

// run calls count, unless another count is in the background, and waits for as long as ctx allows.
func (c *Census) run(ctx context.Context, count func(context.Context)) {
	waiting, stopWaiting := context.WithTimeout(ctx, timeAllowed(ctx))
	defer stopWaiting()
	lifetime := c.lifetime.Load()
	if lifetime == nil {
		count(waiting)
		return
	}
	if c.counting.Swap(true) {
		return
	}
	go func() {
		defer stopWaiting()
		defer c.counting.Store(false)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), maxBackground)
		defer cancel()
		detach := context.AfterFunc(*lifetime, cancel)
		defer detach()
		count(ctx)
	}()
	<-waiting.Done()
}

func timeAllowed(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(maxTime, time.Until(deadline)/2)
	}
	return maxTime
}

// Partial reports whether the last result for some subject stopped at its limit. It ignores old
// results, because callers stop counting some subjects, such as the retries of an empty queue.
func (c *Census) Partial() bool {
	for _, at := range c.truncated.Range {
		if time.Since(at.(time.Time)) < maxReuse {
			return true
		}
	}
	return false
}

// Backlog is Count for eventstore.Relay.CountBacklog. Delayed events raise no alert, so they alone
// do not cause a full count.
func (c *Census) Backlog(
	ctx context.Context, store eventstore.Relay, limit int,
) (storage.CountBacklogResult, error) {
	return Count(ctx, c, "events", limit,
		func(ctx context.Context, limit int) (storage.CountBacklogResult, int, error) {
			b, err := store.CountBacklog(ctx, storage.CountBacklogParams{Limit: limit})
			return b, b.Pending + b.DeadLetters, err
		})
}
