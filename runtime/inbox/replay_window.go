package inbox

import (
	"context"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// replayWindow limits how many keys are replayed at a time. An operator may replay many messages
// whose handlers still hang, and those must not take the slots that waiting messages need. The
// window therefore starts small, grows with each success, and shrinks after a slow failure.
// If hanging replays fill it, the crowd makes room as it does for deliveries.
type replayWindow struct {
	crowd  *crowd
	slots  chan struct{} // of the Retrier; a key needs one of these and a place
	places chan struct{}
	spare  int // how many places are withheld while the window is at its smallest

	mu       sync.Mutex
	withheld int // the elements of places that belong to no key
	wanted   int // how many places should be withheld
}

func newReplayWindow(c *crowd, least int, slots chan struct{}) *replayWindow {
	if c.cancelAfter > 0 {
		least = max(2, least) // the crowd never cancels the oldest replay
	}
	places := make(chan struct{}, max(least, cap(slots)-1))
	w := &replayWindow{crowd: c, slots: slots, places: places}
	w.spare = cap(w.places) - least
	w.withheld, w.wanted = w.spare, w.spare
	for range w.spare {
		w.places <- struct{}{}
	}
	return w
}

// enter reports false if ctx ends first.
func (w *replayWindow) enter(ctx context.Context) bool {
	if !w.crowd.replays.take(ctx, w.places) {
		return false
	}
	if !w.crowd.retries.take(ctx, w.slots) {
		w.freePlace()
		return false
	}
	return true
}

func (w *replayWindow) leave() {
	<-w.slots
	w.freePlace()
}

func (w *replayWindow) freePlace() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.withheld < w.wanted {
		w.withheld++
	} else {
		<-w.places
	}
}

// replayFunc is the type of RetryConfig.Replay.
type replayFunc = func(context.Context, Handler, *outbox.Message) (Outcome, error)

// observe wraps replay, so that its results change the window's size.
func (w *replayWindow) observe(replay replayFunc) replayFunc {
	return func(ctx context.Context, h Handler, m *outbox.Message) (Outcome, error) {
		began := time.Now()
		outcome, err := replay(ctx, h, m)
		w.mu.Lock()
		defer w.mu.Unlock()
		switch {
		case err == nil:
			w.wanted = max(0, w.wanted-1)
		case time.Since(began) > minPatience:
			w.wanted = w.spare
		}
		if w.withheld > w.wanted {
			w.withheld--
			<-w.places
		}
		return outcome, err
	}
}
