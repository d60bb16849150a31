package idempotency

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

const (
	sweepChunk   = 1000
	sweepEvery   = 100 // new keys
	sweepTimeout = 2 * time.Second
)

// Sweep deletes all expired keys, in short transactions, and returns their number. Relays call it
// once a minute, and endpoints delete expired keys as they add new ones.
func Sweep(ctx context.Context, store storage.Store) (total int, err error) {
	s := parts.Of(store)
	_, reviewErr := reviewDue(ctx, s, holdOffset/2, true)
	if handlertx.IsDenied(reviewErr) { // endpoints can read their jobs, and review keys too
		warnOfDeniedJobs()
		reviewErr = nil
	}
	for {
		n, err := s.Keys.SweepKeys(ctx, sweepChunk)
		if total += n; err != nil || n < sweepChunk {
			return total, errors.Join(err, reviewErr)
		}
	}
}

var warnOfDeniedJobs = sync.OnceFunc(func() {
	slog.Warn("idempotency: the keys of finished jobs are deleted only while requests arrive; " +
		"grant the relay SELECT on job")
})

// sweepIfDue keeps the table bounded in a service without a relay. It runs within a request, so
// there is no goroutine to stop and short-lived processes sweep too.
func (c *call) sweepIfDue(ctx context.Context) {
	b, now := c.store.Requests, time.Now().Unix()
	if b.Created.Add(1)%sweepEvery != 0 && now-b.LastSweep.Load() < 60 {
		return
	}
	b.LastSweep.Store(now)
	limited, cancel := context.WithTimeout(ctx, sweepTimeout)
	defer cancel()
	sweepErr, reviewErr := c.sweepChunk(limited, now)
	err := errors.Join(sweepErr, reviewErr)
	if ctx.Err() != nil {
		return
	}
	if sweepErr != nil || err != nil && limited.Err() == nil {
		c.log(ctx, slog.LevelWarn, "expired keys were not deleted", "error", err)
	}
	// One failure is not reported, since the gauge keeps its value until the next request.
	m := metric.PruningUp.With(1, "idempotency keys")
	if b.SweepFailed.Swap(sweepErr != nil) && sweepErr != nil {
		m.Value = 0
	}
	if c.observer != nil {
		c.observer.Observe(m)
	}
}

// sweepChunk deletes and reviews one chunk of keys. An old snapshot keeps the index entries of
// deleted keys, so it starts at the beginning of the index only once a minute, or if a backlog
// remains. In between, it looks at the keys that have expired since then.
func (c *call) sweepChunk(ctx context.Context, now int64) (sweepErr, reviewErr error) {
	b, within, deleted := c.store.Requests, holdOffset/2, 0
	age := now - b.LastFull.Load()
	if recent := c.store.RecentKeys; recent != nil && age >= 0 && age < 60 {
		within = time.Duration(age+2) * time.Second // with an allowance for rounding
		deleted, sweepErr = recent.SweepRecentKeys(ctx, within, sweepChunk)
	} else {
		b.LastFull.Store(now)
		deleted, sweepErr = c.store.Keys.SweepKeys(ctx, sweepChunk)
	}
	more, reviewErr := reviewDue(ctx, c.store, within, false)
	if within == holdOffset/2 && (more || deleted == sweepChunk || sweepErr != nil) {
		b.LastFull.Store(0)
	}
	return sweepErr, reviewErr
}
