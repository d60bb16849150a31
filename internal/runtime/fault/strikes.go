package fault

import (
	"context"
	"sync"
	"sync/atomic"
)

// Work identifies a message of one consumer, or a request to one endpoint.
type Work struct {
	Handler string
	ID      [16]byte
}

// strikeTable has the strikes of the work that has no row for them.
type strikeTable struct {
	size   atomic.Int64 // so that a healthy service never takes the lock
	mu     sync.Mutex
	byWork map[Work]int
}

// maxStruck limits the memory of a strikeTable. Forgetting work only gives it further free runs.
const maxStruck = 100_000

func (t *strikeTable) get(w Work) int {
	if t.size.Load() == 0 {
		return 0
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byWork[w]
}

func (t *strikeTable) set(w Work, strikes int) {
	if strikes == 0 && t.size.Load() == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	defer func() { t.size.Store(int64(len(t.byWork))) }()

	delete(t.byWork, w)
	if strikes == 0 {
		return
	}
	if t.byWork == nil {
		t.byWork = map[Work]int{}
	}
	if len(t.byWork) >= maxStruck {
		for random := range t.byWork {
			delete(t.byWork, random)
			break
		}
	}
	t.byWork[w] = strikes
}

// Charge is ChargeStored for work whose strikes only this process counts.
func (j *Judge) Charge(ctx context.Context, w Work, f Failure) (usesAttempt bool) {
	usesAttempt, strikes := j.ChargeStored(ctx, f, j.strikes.get(w))
	j.strikes.set(w, strikes)
	return usesAttempt
}

// Watch is WatchStored for the same work.
func (j *Judge) Watch(ctx context.Context, w Work) (stop func()) {
	return j.WatchStored(ctx, j.strikes.get(w))
}

// Forget deletes the strikes of work that has succeeded or has been given up.
func (j *Judge) Forget(w Work) { j.strikes.set(w, 0) }
