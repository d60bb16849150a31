package inbox

import (
	"context"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
)

const (
	// minSlowTimeout is how long a batch or set normally may keep other keys waiting.
	minSlowTimeout = 5 * time.Second
	// slowTimeoutMemory is how long a higher limit lasts after the last transaction that needed it.
	slowTimeoutMemory = 10 * time.Minute
	// noSlowTimeout leaves a batch or set to its timeout.
	noSlowTimeout = 365 * 24 * time.Hour
)

// slowTimeout decides when a handler is too slow for a shared transaction. A consumer's handlers
// may all be that slow, so the limit doubles each time that it is reached. It returns to the least
// limit once a transaction of that size is quick, which shows that a message was the cause.
type slowTimeout struct {
	mu    sync.Mutex
	limit time.Duration
	size  int       // of the last transaction that reached the limit
	until time.Time // when the limit expires
}

// leastSlowTimeout returns the limit with which a batch or set starts.
func (i *engine) leastSlowTimeout(ctx context.Context) time.Duration {
	if env.From(ctx).KeepSlowSets {
		return noSlowTimeout
	}
	return max(minSlowTimeout, i.config.CancelSlowAfter)
}

// watch calls stop if a transaction of size messages reaches the limit before done is called.
// Each call of progressed gives the transaction the whole limit again.
func (t *slowTimeout) watch(least time.Duration, size int, stop func()) (progressed, done func()) {
	began := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	if began.After(t.until) {
		t.limit = least
	}
	limit := t.limit
	timer := time.AfterFunc(limit, func() {
		t.mu.Lock()
		t.limit, t.size, t.until = max(t.limit, 2*limit), size, time.Now().Add(slowTimeoutMemory)
		t.mu.Unlock()
		stop()
	})
	progressed = func() {
		if timer.Stop() {
			timer.Reset(limit)
		}
	}
	return progressed, func() {
		if !timer.Stop() {
			return
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		if time.Since(began) > least {
			t.until = time.Now().Add(slowTimeoutMemory)
		} else if size >= t.size {
			t.limit = least
		}
	}
}
