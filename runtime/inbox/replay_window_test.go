package inbox

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestReplaysThatHangLeaveMostSlotsToWaitingMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newReplayWindow(new(crowd), 4, make(chan struct{}, 14))
		// replayAll starts as many keys as the window admits, and returns their number.
		replayAll := func(work time.Duration, result error) (keys int) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			for w.enter(ctx) {
				keys++
			}
			for range keys {
				_, _ = w.observe(func(context.Context, Handler, *outbox.Message) (Outcome, error) {
					time.Sleep(work)
					return 0, result
				})(t.Context(), nil, nil)
				w.leave()
			}
			return keys
		}
		got := [...]int{
			replayAll(time.Minute, context.DeadlineExceeded), replayAll(0, nil), replayAll(0, nil),
			replayAll(time.Minute, context.DeadlineExceeded), replayAll(0, nil),
		}
		if want := [...]int{4, 4, 8, 13, 4}; got != want {
			t.Errorf("the window admitted %v keys, want %v", got, want)
		}
	})
}
