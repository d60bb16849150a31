package idempotency

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/store/contract"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
)

// Store keeps idempotency keys. Generated code implements it, and embeds [BaseStore].
type Store[Tx any] interface {
	keystore.Store[Tx]
	keys() *BaseStore
}

// BaseStore holds a store's state within the process. The zero value is ready for use.
type BaseStore struct {
	running     sync.Map // the ids of running requests
	created     atomic.Int64
	lastSweep   atomic.Int64 // in Unix seconds
	lastFull    atomic.Int64 // the same, for the last one that read the index from its start
	sweepFailed atomic.Bool
}

func (b *BaseStore) keys() *BaseStore { return b }

var _ interface{ keys() *BaseStore } = (*BaseStore)(nil)

const (
	sweepChunk   = 1000
	sweepEvery   = 100 // new keys
	sweepTimeout = 2 * time.Second
)

// Sweep deletes all expired keys, in short transactions, and returns their number. Relays call it
// once a minute, and endpoints delete expired keys as they add new ones.
func Sweep(ctx context.Context, s keystore.Sweeper) (total int, err error) {
	_, reviewErr := reviewDue(ctx, s, holdOffset/2, true)
	if handlertx.IsDenied(reviewErr) { // endpoints can read their jobs, and review keys too
		warnOfDeniedJobs()
		reviewErr = nil
	}
	for {
		n, err := s.SweepKeys(ctx, sweepChunk)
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
func (c *call[Tx]) sweepIfDue(ctx context.Context) {
	b, now := c.store.keys(), time.Now().Unix()
	if b.created.Add(1)%sweepEvery != 0 && now-b.lastSweep.Load() < 60 {
		return
	}
	b.lastSweep.Store(now)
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
	if b.sweepFailed.Swap(sweepErr != nil) && sweepErr != nil {
		m.Value = 0
	}
	if c.observer != nil {
		c.observer.Observe(m)
	}
}

// sweepChunk deletes and reviews one chunk of keys. An old snapshot keeps the index entries of
// deleted keys, so it starts at the beginning of the index only once a minute, or if a backlog
// remains. In between, it looks at the keys that have expired since then.
func (c *call[Tx]) sweepChunk(ctx context.Context, now int64) (sweepErr, reviewErr error) {
	b, within, deleted := c.store.keys(), holdOffset/2, 0
	age := now - b.lastFull.Load()
	if recent := contract.Of(c.store).RecentKeys; recent != nil && age >= 0 && age < 60 {
		within = time.Duration(age+2) * time.Second // with an allowance for rounding
		deleted, sweepErr = recent.SweepRecentKeys(ctx, within, sweepChunk)
	} else {
		b.lastFull.Store(now)
		deleted, sweepErr = c.store.SweepKeys(ctx, sweepChunk)
	}
	more, reviewErr := reviewDue(ctx, c.store, within, false)
	if within == holdOffset/2 && (more || deleted == sweepChunk || sweepErr != nil) {
		b.lastFull.Store(0)
	}
	return sweepErr, reviewErr
}
