package multistore

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/connbudget"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// PauseFinder looks at stores as a poller does, for callers without a Set. The schemas of a
// PostgreSQL database share one connection. It is for one goroutine.
type PauseFinder struct {
	budget  *connbudget.Budget
	key     string
	watcher connbudget.Watcher
	leave   func()
}

// NewPauseFinder returns a finder that has no connection yet.
func NewPauseFinder(b *connbudget.Budget) *PauseFinder {
	return &PauseFinder{budget: b, leave: func() {}}
}

// HasPause reports whether a store records a pause of any consumer.
func (l *PauseFinder) HasPause(ctx context.Context, h *Handle) (_ bool, err error) {
	var r eventstore.PeekResult
	if p := h.Pools.Postgres(); p != nil {
		r, err = h.peekOn(ctx, l.watcherOf(p), 0)
	} else if r, err = h.named.Peek(ctx, eventstore.PeekParams{}); err != nil && ctx.Err() == nil {
		if _, why := h.Store.Inspect(ctx, eventstore.InspectParams{}); why != nil {
			err = why // it explains missing tables
		}
	}
	if err == nil {
		err = h.checkName(r.Name)
	}
	return r.Paused && err == nil, err
}

func (l *PauseFinder) watcherOf(p *connbudget.Postgres) connbudget.Watcher {
	if l.key != p.Key {
		l.Close()
		member := l.budget.Member(connbudget.Address{})
		l.key, l.watcher, l.leave = p.Key, p.Watch(member), member.Leave
		member.Join(l.watcher, true)
	}
	return l.watcher
}

// Close closes the connection.
func (l *PauseFinder) Close() { l.leave() }
