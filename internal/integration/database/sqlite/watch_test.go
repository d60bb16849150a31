package sqlite_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
)

// listen counts a listener's rings until stop is called or the test ends.
func (w *world) listen() (rings *atomic.Int32, stop func()) {
	ctx, stop := context.WithCancel(w.Context())
	rings, ready := new(atomic.Int32), make(chan struct{})
	go func() {
		_, _ = parts.Of(w.store).Listen(ctx, eventstore.ListenParams{
			Ready: func() { close(ready) }, Ring: func() { rings.Add(1) },
		})
	}()
	<-ready
	return rings, stop
}

// notice commits an event, and returns the simulated time until the next ring.
func (w *world) notice(rings *atomic.Int32) time.Duration {
	before, began := rings.Load(), time.Now()
	w.must(w.tryEnqueue(thing("a", 1)))
	for rings.Load() == before && time.Since(began) < time.Second {
		time.Sleep(time.Millisecond)
		synctest.Wait()
	}
	return time.Since(began)
}

func TestListenersShareAWatcherThatFollowsTheLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "modernc")
		first, stopFirst := w.listen()
		time.Sleep(time.Minute)
		second, _ := w.listen() // returns just after a look
		synctest.Wait()
		w.equal("connections", w.pool.Stats().InUse, 1)
		w.equal("delay when idle", w.notice(second), 100*time.Millisecond)
		w.equal("rings of the other listener", first.Load(), 1)
		for range 5 {
			w.notice(second)
		}
		w.equal("delay under load", w.notice(second), 2*time.Millisecond)

		before := second.Load()
		w.must(w.tryEnqueue(thing("a", 2)))
		stopFirst()
		synctest.Wait()
		w.equal("rings for a commit before the handover", second.Load()-before, 1)
		w.equal("delay after the handover", w.notice(second), 2*time.Millisecond)
	})
}
