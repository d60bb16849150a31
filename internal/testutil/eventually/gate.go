package eventually

import (
	"context"
	"sync/atomic"
	"testing"
)

// Gate blocks handlers or publishers, whatever their own context says, until it is opened.
type Gate struct {
	t       *testing.T
	opened  <-chan struct{}
	open    func()
	arrived atomic.Int64
}

// NewGate returns a gate that also opens when ctx ends, so that a failed test does not hang.
func NewGate(ctx context.Context, t *testing.T) *Gate {
	ctx, open := context.WithCancel(ctx)
	return &Gate{t: t, opened: ctx.Done(), open: open}
}

// Open releases the calls of Pass, now and later.
func (g *Gate) Open() { g.open() }

// Arrived returns the number of calls of Pass so far.
func (g *Gate) Arrived() int { return int(g.arrived.Load()) }

// Pass blocks until the gate is open.
func (g *Gate) Pass() {
	g.arrived.Add(1)
	<-g.opened
}

// Await waits until Pass has been called n times.
func (g *Gate) Await(n int) {
	g.t.Helper()
	True(g.t, "calls to start", func() bool { return g.Arrived() >= n })
}
