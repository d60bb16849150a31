package sizing

import (
	"context"
	"slices"
	"sync"
)

// Loader fetches the payloads that other reads have left out. It runs one statement at a time,
// because concurrent statements would share a slow link and could all time out. Concurrent calls
// share a statement, up to ReadBytes, or less after a failure. It is safe for concurrent use.
type Loader[K comparable] struct {
	read  func(context.Context, []K) (map[K][]byte, error)
	sizes Sizing
	turn  chan struct{} // held by the call that runs a statement

	mu      sync.Mutex
	pending []wanted[K] // oldest first
}

// wanted is a payload for which a call of Load waits.
type wanted[K comparable] struct {
	key  K
	size int
	call *call[K]
}

// call is a call of Load. Only the holder of the turn changes it, and only until done is closed.
type call[K comparable] struct {
	found map[K][]byte
	left  int
	err   error
	done  chan struct{}
}

// NewLoader returns a Loader that runs its statements with read, which must limit their duration.
func NewLoader[K comparable](read func(context.Context, []K) (map[K][]byte, error)) *Loader[K] {
	return &Loader[K]{read: read, turn: make(chan struct{}, 1)}
}

// Load returns the payloads with the given keys and sizes. The result lacks the keys whose rows no
// longer exist. After an error, a later call asks for less in each statement.
func (l *Loader[K]) Load(ctx context.Context, sizes map[K]int) (map[K][]byte, error) {
	if len(sizes) == 0 {
		return nil, nil
	}
	c := l.add(sizes)

	for {
		select {
		case <-c.done:
			return c.found, c.err
		case <-ctx.Done():
			l.remove(func(w wanted[K]) bool { return w.call == c })
			return nil, context.Cause(ctx)
		case l.turn <- struct{}{}:
			if c.left > 0 && ctx.Err() == nil {
				l.readOldest(ctx)
			}
			<-l.turn
		}
	}
}

func (l *Loader[K]) add(sizes map[K]int) *call[K] {
	l.mu.Lock()
	defer l.mu.Unlock()

	c := &call[K]{found: map[K][]byte{}, left: len(sizes), done: make(chan struct{})}
	for key, size := range sizes {
		l.pending = append(l.pending, wanted[K]{key, size, c})
	}
	return c
}

func (l *Loader[K]) remove(matches func(wanted[K]) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending = slices.DeleteFunc(l.pending, matches)
}

// maxKeys keeps the list in a statement short, however small the payloads are.
const maxKeys = 1000

// oldest returns the payloads for the next statement.
func (l *Loader[K]) oldest() []wanted[K] {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := Fit(l.pending, l.sizes.Share(ReadBytes), func(w wanted[K]) int { return w.size })
	return slices.Clone(l.pending[:min(n, maxKeys)])
}

// readOldest runs one statement, and passes its result to the calls that wait for it.
func (l *Loader[K]) readOldest(ctx context.Context) {
	part := l.oldest()
	keys := make([]K, len(part))
	for n, w := range part {
		keys[n] = w.key
	}

	found, err := l.read(ctx, keys)
	if err != nil && ctx.Err() != nil {
		return // only this call has been cancelled, so another one repeats the statement
	}
	l.sizes.Ended(err)

	answered := map[wanted[K]]bool{}
	for _, w := range part {
		answered[w] = true
		w.call.receive(w.key, found, err)
	}
	l.remove(func(w wanted[K]) bool { return answered[w] || w.call.left == 0 })
}

// receive takes one payload from the result of a statement. An error ends the whole call.
func (c *call[K]) receive(key K, found map[K][]byte, err error) {
	if c.left == 0 {
		return
	}

	c.left--
	if err != nil {
		c.found, c.left, c.err = nil, 0, err
	} else if payload, exists := found[key]; exists {
		c.found[key] = payload
	}
	if c.left == 0 {
		close(c.done)
	}
}
