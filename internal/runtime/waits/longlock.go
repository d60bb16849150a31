package waits

import "sync"

// This file has locks that may be held while waiting for a database, a broker or a handler.
//
// They behave like their namesakes in package sync. But under testing/synctest, a goroutine that
// waits for a sync.Mutex stops the clock, so a holder that waits for a timer would never unlock it.

// Mutex is like [sync.Mutex].
type Mutex struct {
	mu       sync.Mutex
	released sync.Cond
	held     bool
}

// Lock waits until m is free, and takes it.
func (m *Mutex) Lock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.released.L == nil {
		m.released.L = &m.mu
	}
	for m.held {
		m.released.Wait()
	}
	m.held = true
}

// Unlock frees m.
func (m *Mutex) Unlock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.held = false
	m.released.Signal()
}

// Once is like [sync.Once].
type Once struct {
	mu     Mutex
	called bool
}

// Do calls f if this is the first call of Do. Other calls wait until f has returned.
func (o *Once) Do(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.called {
		o.called = true
		f()
	}
}

// OnceValue is like [sync.OnceValue], but only the first call sees a panic of f.
func OnceValue[T any](f func() T) func() T {
	var once Once
	var value T
	return func() T {
		once.Do(func() { value = f() })
		return value
	}
}
