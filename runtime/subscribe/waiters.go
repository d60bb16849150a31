package subscribe

import "sync/atomic"

// waiters counts the deliveries that wait for a handler. The inbox asks about them, because it may
// cancel slow handlers for their sake.
type waiters struct{ count atomic.Int32 }

// take adds an element to a semaphore. It reports false if one of the other channels is closed
// first.
func (w *waiters) take(semaphore chan struct{}, stopped, abandoned <-chan struct{}) bool {
	w.count.Add(1)
	defer w.count.Add(-1)
	select {
	case semaphore <- struct{}{}:
		return true
	case <-stopped:
	case <-abandoned:
	}
	return false
}

// AreWaiting implements delivery.Queue.
func (w *waiters) AreWaiting() bool { return w.count.Load() > 0 }

// storeWaiters is waiters for one of several stores.
type storeWaiters struct {
	turns *turns
	store string
}

// AreWaiting implements delivery.Queue.
func (w storeWaiters) AreWaiting() bool {
	w.turns.mu.Lock()
	defer w.turns.mu.Unlock()
	s := w.turns.stores[w.store]
	return s != nil && len(s.waiting) > 0
}
