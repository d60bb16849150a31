package multistore

import (
	"context"
	"slices"
	"sync"
	"time"
)

// overflowInterval is how long a queue may stand still before a further slot is granted.
const overflowInterval = time.Second

// slots limits how many stores do something at once. Without a limit, hundreds of stores that wake
// together would spend their time waiting for connections. The limit is soft, so that stores which
// hang or never run out of work cannot keep out the others.
type slots struct {
	limit int

	mu    sync.Mutex
	taken int
	moved time.Time // when a slot was last granted
	queue []chan struct{}
}

// take waits for a slot. It reports false if ctx ends first.
func (t *slots) take(ctx context.Context) bool {
	granted := make(chan struct{})
	t.mu.Lock()
	t.queue = append(t.queue, granted)
	t.mu.Unlock()
	for t.advance(0); ; t.advance(0) {
		select {
		case <-granted:
			return true
		case <-ctx.Done():
			t.withdraw(granted)
			return false
		case <-time.After(overflowInterval):
		}
	}
}

func (t *slots) give() { t.advance(-1) }

func (t *slots) advance(change int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.taken += change
	// A slot that is given back passes on even above the limit, or the queue would only crawl.
	for len(t.queue) > 0 &&
		(t.taken < t.limit || change < 0 || time.Since(t.moved) >= overflowInterval) {
		close(t.queue[0])
		t.queue, t.taken, t.moved, change = t.queue[1:], t.taken+1, time.Now(), 0
	}
}

func (t *slots) withdraw(granted chan struct{}) {
	t.mu.Lock()
	at := slices.Index(t.queue, granted)
	if at >= 0 {
		t.queue = slices.Delete(t.queue, at, at+1)
	}
	t.mu.Unlock()
	if at < 0 {
		t.give()
	}
}

// full reports whether another store would have to wait.
func (t *slots) full() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.taken >= t.limit
}
