// Package pausing pauses consumers that have no broker. One delivery serves all the consumers of a
// replica, so a pause cannot stop a subscriber. Instead each consumer has a Gate, which refuses the
// consumer's events and stops its background work.
package pausing

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const (
	// lifetime is how long a reading of the pause admits or refuses events. Run reads more often,
	// so that deliveries do not have to.
	lifetime     = 3 * time.Second
	pollInterval = 2 * time.Second
	readTimeout  = 5 * time.Second

	// RetryDelay is how long the sender keeps a refused event before it asks again.
	RetryDelay = 4 * time.Second
	// FailingRetryDelay replaces RetryDelay if another consumer fails on the same event. The relay
	// does not back off during a pause, and would soon use up that consumer's max_attempts.
	FailingRetryDelay = 30 * time.Second
)

// ErrIgnored reports that a paused consumer has no use for an event, which need not wait for it.
var ErrIgnored = errors.New("the paused consumer ignores the event")

// consumer is implemented by an inbox, and by the handler of a service with several stores.
type consumer interface {
	Consumer() string
	KeepPause(context.Context) (bool, error)
	Ignores(context.Context, *outbox.Message) bool
}

// guarded is a consumer with several stores. Its context keeps work out of every store that records
// a pause or cannot be read, so one failing store does not have to close the gate.
type guarded interface {
	GuardPause(context.Context) context.Context
}

// Gate follows the pause of one consumer in one process. A nil Gate is always open.
type Gate struct {
	consumer consumer
	reading  chan struct{} // a lock that is held while the pause is read

	mu     sync.Mutex
	read   time.Time
	paused bool
	known  bool  // a reading has succeeded
	err    error // of the last reading
	active int   // deliveries and background work
}

// New returns the gate of a handler, or nil unless the handler is or embeds an inbox.
func New(h inbox.Handler) *Gate {
	c, ok := h.(consumer)
	if !ok {
		return nil
	}
	return &Gate{consumer: c, reading: make(chan struct{}, 1)}
}

// Enter admits m, and returns the context in which to handle it until leave is called. Otherwise it
// returns ErrIgnored or an *inbox.HandlerError, which wraps relayed.ErrPaused during a pause.
func (g *Gate) Enter(
	ctx context.Context, m *outbox.Message,
) (_ context.Context, leave func(), _ error) {
	if g == nil {
		return ctx, func() {}, nil
	}
	err := g.refresh(ctx, lifetime)
	if err == nil {
		err = g.admit()
	}
	switch {
	case err == nil:
		return g.guard(ctx), g.leave, nil
	case errors.Is(err, relayed.ErrPaused) && g.consumer.Ignores(ctx, m):
		return nil, nil, ErrIgnored
	}
	return nil, nil, &inbox.HandlerError{
		Consumer: g.consumer.Consumer(), Type: m.TypeName(), ID: m.ID, Err: err,
	}
}

// Run calls work whenever the consumer is not paused, and cancels the context of work when a pause
// begins. It returns once ctx has ended and work has returned.
func (g *Gate) Run(ctx context.Context, work func(context.Context)) {
	if g == nil {
		work(ctx)
		<-ctx.Done()
		return
	}
	for g.await(ctx, func() bool { return g.admit() == nil }) {
		open, stop := context.WithCancel(g.guard(ctx))
		var running sync.WaitGroup
		running.Go(func() { work(open) })
		g.await(ctx, g.isPaused)
		stop()
		running.Wait()
		g.leave()
	}
}

// Stopped reports whether the consumer is paused, and its running work has finished.
func (g *Gate) Stopped() bool {
	if g == nil {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.paused && g.active == 0
}

// await reads the pause until done returns true. It returns false if ctx ends first.
func (g *Gate) await(ctx context.Context, done func() bool) bool {
	for ctx.Err() == nil {
		if g.refresh(ctx, pollInterval/2) == nil && done() {
			return true
		}
		waits.Sleep(ctx, pollInterval)
	}
	return false
}

// refresh reads the pause unless the last reading is younger than maxAge. It fails only if ctx
// ends. After a failed reading, the previous state continues to apply.
func (g *Gate) refresh(ctx context.Context, maxAge time.Duration) error {
	if g.isFresh(maxAge) {
		return nil
	}
	select {
	case g.reading <- struct{}{}:
		defer func() { <-g.reading }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if g.isFresh(maxAge) {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	paused, err := g.consumer.KeepPause(limited)
	if err != nil && ctx.Err() != nil {
		return ctx.Err()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.read, g.err = time.Now(), err
	if err == nil {
		g.paused, g.known = paused, true
	}
	return nil
}

func (g *Gate) isFresh(maxAge time.Duration) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return time.Since(g.read) < maxAge
}

func (g *Gate) isPaused() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.paused
}

// admit counts a piece of work as active, unless the consumer is or may be paused. If the tables
// are unusable, it admits the work, which then reports that.
func (g *Gate) admit() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, isGuarded := g.consumer.(guarded)
	switch {
	case g.paused:
		return relayed.ErrPaused
	case !g.known && !isGuarded && !errors.Is(g.err, outbox.ErrUnusable):
		return fmt.Errorf("look for a pause: %w", g.err)
	}
	g.active++
	return nil
}

func (g *Gate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.active--
}

func (g *Gate) guard(ctx context.Context) context.Context {
	if c, ok := g.consumer.(guarded); ok {
		return c.GuardPause(ctx)
	}
	return ctx
}
