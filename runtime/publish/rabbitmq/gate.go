package outboxrabbitmq

import (
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

const (
	// maxAhead is how many bytes the client may read beyond the deliveries that were taken.
	maxAhead = 2 << 20
	// gateIdleTimeout is how long a subscriber must be idle to show that nothing is buffered.
	gateIdleTimeout = 100 * time.Millisecond
)

// gate pauses reading from a socket while a subscriber is behind. The client would otherwise buffer
// a whole window of deliveries.
type gate struct {
	isActive atomic.Bool // a subscriber is taking deliveries
	isIdle   atomic.Bool // it is waiting for one
	ahead    atomic.Int64
	taken    chan struct{} // has an element if ahead has fallen
}

// pass counts bytes that were read, and blocks while too many are buffered.
func (g *gate) pass(n int) {
	if !g.isActive.Load() {
		return
	}
	for g.ahead.Add(int64(n)); g.isActive.Load() && g.ahead.Load() > maxAhead; {
		select {
		case <-g.taken:
		case <-time.After(gateIdleTimeout):
			if g.isIdle.Load() { // the bytes were other frames, or part of a larger message
				g.ahead.Store(0)
			}
		}
	}
}

// take counts a delivery. It allows generously for frames and headers.
func (g *gate) take(body int) {
	if g.ahead.Add(-int64(body+4<<10)) < 0 {
		g.ahead.Store(0)
	}
	waits.Signal(g.taken)
}
