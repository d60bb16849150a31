package simulator

import (
	"context"
	"fmt"

	"github.com/outboxgen/outboxgen/runtime/inbox"
)

// connections stands for the consumer's part of a server's pool, because SQLite's adapter shares
// none. As on a server, transactions wait in order, and retries can always have half of the part.
// The zero value sets no limit.
type connections struct{ all, retries chan struct{} }

func newConnections(n int) connections {
	if n == 0 {
		return connections{}
	}
	return connections{make(chan struct{}, n), make(chan struct{}, n/2)}
}

// with calls f while it holds a connection.
func (c connections) with(ctx context.Context, o inbox.TxOptions, f func() error) error {
	switch {
	case c.all == nil || o.Owner != consumer:
		return f()
	case o.Retry:
		return holding(ctx, c.retries, func() error { return holding(ctx, c.all, f) })
	default:
		return holding(ctx, c.all, f)
	}
}

func holding(ctx context.Context, slots chan struct{}, f func() error) error {
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
		return f()
	case <-ctx.Done():
		return fmt.Errorf("wait for a connection: %w", ctx.Err())
	}
}
