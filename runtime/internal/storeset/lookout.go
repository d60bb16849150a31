package storeset

import (
	"context"

	"github.com/outboxgen/outboxgen/runtime/internal/site"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Lookout looks at stores as a scout does, for callers without a Set. The schemas of a PostgreSQL
// database share one connection. It is for one goroutine.
type Lookout struct {
	budget  *site.Budget
	key     string
	watcher site.Watcher
	leave   func()
}

// NewLookout returns a lookout that has no connection yet.
func NewLookout(b *site.Budget) *Lookout { return &Lookout{budget: b, leave: func() {}} }

// HasPause reports whether a store records a pause of any consumer.
func (l *Lookout) HasPause(ctx context.Context, h *Handle) (_ bool, err error) {
	var r storage.PeekResult
	if p := h.Site.Postgres(); p != nil {
		r, err = h.peekOn(ctx, l.watcherOf(p), 0)
	} else if r, err = h.named.Peek(ctx, storage.PeekParams{}); err != nil && ctx.Err() == nil {
		if _, why := h.Store.Inspect(ctx, storage.InspectParams{}); why != nil {
			err = why // it explains missing tables
		}
	}
	if err == nil {
		err = h.checkName(r.Name)
	}
	return r.Paused && err == nil, err
}

func (l *Lookout) watcherOf(p *site.Postgres) site.Watcher {
	if l.key != p.Key {
		l.Close()
		member := l.budget.Member("")
		l.key, l.watcher, l.leave = p.Key, p.Watch(member), member.Leave
		member.Join(l.watcher, true)
	}
	return l.watcher
}

// Close closes the connection.
func (l *Lookout) Close() { l.leave() }
