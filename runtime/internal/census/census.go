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
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

const (
	unlimited = math.MaxInt32
	// maxTime limits a full count, which also gets at most half of its caller's remaining time.
	maxTime = 10 * time.Second
	// maxReuse limits the age of a reused result, and so the delay of an alert.
	maxReuse = 5 * time.Minute
	// retryDelay follows a full count that has failed.
	retryDelay = 2 * time.Minute
)

// Census remembers full counts. The zero value is ready, and it is safe for concurrent use.
type Census struct {
	full sync.Map // of fullCount, by subject
}

type fullCount struct {
	result any // nil if the count failed
	until  time.Time
}

// Count calls count with the limit, and completes the result if count has read that many rows. If
// the full count fails, it returns the limited one, and c becomes Partial. With a limit of 0, it
// counts all rows afresh, however long that takes. The subject identifies the count within c, and
// appears in logs. Callers must not modify the result.
func Count[T any](
	ctx context.Context, c *Census, subject string, limit int,
	count func(ctx context.Context, limit int) (result T, rows int, err error),
) (T, error) {
	if limit == 0 {
		result, _, err := count(ctx, unlimited)
		return result, err
	}
	limited, rows, err := count(ctx, limit)
	if err != nil {
		return limited, err
	}
	if rows < limit {
		c.full.Delete(subject)
		return limited, nil
	}
	stored, _ := c.full.Load(subject)
	full, _ := stored.(fullCount)
	if began := time.Now(); !began.Before(full.until) {
		ctx, cancel := context.WithTimeout(ctx, timeAllowed(ctx))
		defer cancel()
		full.result, _, err = count(ctx, unlimited)
		full.until = time.Now().Add(min(100*time.Since(began), maxReuse))
		if err != nil {
			full = fullCount{until: time.Now().Add(retryDelay)}
			slog.WarnContext(ctx, "outbox: a count is incomplete, so alerts can miss a problem",
				"subject", subject, "counted", rows, "error", err)
		}
		c.full.Store(subject, full)
	}
	if result, ok := full.result.(T); ok {
		return result, nil
	}
	return limited, nil
}

func timeAllowed(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(maxTime, time.Until(deadline)/2)
	}
	return maxTime
}

// Partial reports whether the last result for some subject stopped at its limit.
func (c *Census) Partial() bool {
	for _, full := range c.full.Range {
		if full.(fullCount).result == nil {
			return true
		}
	}
	return false
}

// Backlog is Count for storage.Store.CountBacklog. Delayed events raise no alert, so they alone do
// not cause a full count.
func (c *Census) Backlog(
	ctx context.Context, store storage.Store, limit int,
) (storage.CountBacklogResult, error) {
	return Count(ctx, c, "events", limit,
		func(ctx context.Context, limit int) (storage.CountBacklogResult, int, error) {
			b, err := store.CountBacklog(ctx, storage.CountBacklogParams{Limit: limit})
			return b, b.Pending + b.DeadLetters, err
		})
}
