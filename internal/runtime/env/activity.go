package env

import "sync"

// Activity counts work in progress, so that it can be stopped at a moment when there is none. The
// zero value is ready to use.
type Activity struct {
	mu      sync.Mutex
	n       int
	pending func()
}

// Add changes the count. It does nothing on a nil Activity.
func (a *Activity) Add(n int) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.n += n
	a.settle()
}

// WhenIdle calls f once, as soon as the count is zero, before it can rise again. Each call replaces
// the previous function, and f may be nil.
func (a *Activity) WhenIdle(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pending = f
	a.settle()
}

func (a *Activity) settle() {
	if a.n == 0 && a.pending != nil {
		a.pending()
		a.pending = nil
	}
}
