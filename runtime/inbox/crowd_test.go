package inbox

import (
	"context"
	"log"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
)

// testCrowd is a crowd whose occupants leave when they are cancelled.
type testCrowd struct {
	crowd
	*testing.T
}

const cancelAfter = 10 * time.Second

func withCrowd(t *testing.T, test func(*testCrowd)) {
	synctest.Test(t, func(t *testing.T) {
		test(&testCrowd{T: t, crowd: crowd{consumer: "books", cancelAfter: cancelAfter}})
	})
}

// join returns an occupant that waits for a connection, or nil if the event is refused.
func (c *testCrowd) join(q *startQueue, event chance) *occupant {
	o := &occupant{event: event, queue: q}
	o.ctx, o.cancel = context.WithCancelCause(c.Context())
	if !c.enter(o) {
		return nil
	}
	context.AfterFunc(o.ctx, func() { c.leave(o, context.Cause(o.ctx) == context.Canceled) })
	return o
}

func (c *testCrowd) wait(q *startQueue) *occupant { return c.join(q, chance{event: uuid.New()}) }

func (c *testCrowd) hang(q *startQueue, n int) (all []*occupant) {
	for range n {
		o := c.wait(q)
		c.begin(o)
		all = append(all, o)
		time.Sleep(time.Millisecond)
	}
	return all
}

func (c *testCrowd) finish(o *occupant) {
	o.cancel(nil)
	synctest.Wait()
}

func (c *testCrowd) succeed(after time.Duration) {
	o := c.hang(&c.deliveries, 1)[0]
	time.Sleep(after)
	c.finish(o)
}

func (c *testCrowd) wantCancelled(after time.Duration, all []*occupant, want ...int) {
	c.Helper()
	time.Sleep(after)
	synctest.Wait()
	var got []int
	for n, o := range all {
		if context.Cause(o.ctx) == errCrowded {
			got = append(got, n)
		}
	}
	if !slices.Equal(got, want) {
		c.Errorf("after %v, the handlers %v are cancelled, want %v", after, got, want)
	}
}

func TestCrowdCancelsOnlyForMessagesThatWait(t *testing.T) {
	withCrowd(t, func(c *testCrowd) {
		c.succeed(time.Minute) // this must not delay the cancellation
		all := c.hang(&c.deliveries, 8)
		c.wantCancelled(time.Minute, all)
		c.wait(&c.deliveries)
		c.wantCancelled(cancelAfter-crowdReview, all)
		c.wantCancelled(3*crowdReview, all, 4, 5, 6, 7)
		c.wantCancelled(time.Hour, all, 1, 2, 3, 4, 5, 6, 7)
	})
}

func TestCrowdReadmitsACancelledEvent(t *testing.T) {
	withCrowd(t, func(c *testCrowd) {
		all, waiter := c.hang(&c.deliveries, 8), c.wait(&c.deliveries)
		c.wantCancelled(cancelAfter-crowdReview, all)
		c.wantCancelled(3*crowdReview, all, 4, 5, 6, 7)
		c.finish(waiter)
		admits := func(n int) bool { return c.join(&c.deliveries, all[n].event) != nil }
		if admits(6) {
			t.Error("the event was admitted before a slow handler had ended")
		}
		all[0].cancel(context.DeadlineExceeded)
		synctest.Wait()
		if !admits(6) || admits(7) {
			t.Error("one place was freed, but not exactly one event was admitted")
		}
		c.mu.Lock()
		c.limit.setAt = c.limit.setAt.Add(-patienceMemory)
		c.mu.Unlock()
		if !admits(7) {
			t.Error("the limit has not risen")
		}
	})
}

func captureLog(t *testing.T) *strings.Builder {
	text, logger, writer := new(strings.Builder), slog.Default(), log.Writer()
	t.Cleanup(func() {
		slog.SetDefault(logger)
		log.SetOutput(writer)
	})
	slog.SetDefault(slog.New(slog.NewTextHandler(text, nil)))
	return text
}

func TestCrowdOnlyWarnsByDefault(t *testing.T) {
	log := captureLog(t)
	withCrowd(t, func(c *testCrowd) {
		c.cancelAfter = 0
		all := c.hang(&c.deliveries, 8)
		c.wantCancelled(time.Minute, all)
		if log.Len() > 0 {
			t.Errorf("no message is waiting, but the log has %s", log)
		}
		c.wait(&c.deliveries)
		c.wantCancelled(patienceMemory, all)
		if strings.Count(log.String(), "cancel_slow_after for the consumer\" consumer=books") != 1 {
			t.Errorf("the log is %q, want one warning that names the setting", log)
		}
		all[0].cancel(context.DeadlineExceeded)
		synctest.Wait()
		if c.join(&c.deliveries, all[0].event) == nil {
			t.Error("an event that timed out was refused")
		}
	})
}

func TestCrowdCancelsNoDeliveryForRetriesWhoseShareIsFull(t *testing.T) {
	withCrowd(t, func(c *testCrowd) {
		all := slices.Concat(c.hang(&c.retries, 2), c.hang(&c.deliveries, 4))
		c.wait(&c.retries)
		for range time.Minute / time.Second {
			c.succeed(time.Second)
		}
		c.wantCancelled(0, all, 1)
	})
}

func TestCrowdCancelsNoDeliveryForRetriesWhileNoMessageArrives(t *testing.T) {
	withCrowd(t, func(c *testCrowd) {
		all := slices.Concat(c.hang(&c.retries, 2), c.hang(&c.deliveries, 4))
		c.wait(&c.retries)
		c.wantCancelled(cancelAfter+3*crowdReview, all, 1)
	})
}

func TestCrowdReadmitsACancelledEventBesideNewSlowOnes(t *testing.T) {
	withCrowd(t, func(c *testCrowd) {
		all, waiter := c.hang(&c.deliveries, 4), c.wait(&c.deliveries)
		c.wantCancelled(cancelAfter+2*crowdReview, all, 2, 3)
		c.finish(waiter)
		c.wantCancelled(time.Minute, c.hang(&c.deliveries, 6))
		c.finish(all[0]) // its success also raises the limit
		for _, o := range all[2:] {
			if c.join(&c.retries, o.event) == nil {
				t.Error("an event was refused after a kept handler had succeeded")
			}
		}
	})
}

func TestCrowdCancelsNothingWhileRetriesGetTheirSlots(t *testing.T) {
	withCrowd(t, func(c *testCrowd) {
		all := c.hang(&c.retries, 4)
		c.retries.blocked.Add(1)
		for range 100 {
			c.retries.passed.Store(true)
			c.wantCancelled(crowdReview/2, all)
		}
		c.wantCancelled(cancelAfter+3*crowdReview, all, 2, 3)
	})
}

func TestCrowdCancelsOnlyReplaysForAReplayWhileRetriesFlow(t *testing.T) {
	withCrowd(t, func(c *testCrowd) {
		all := slices.Concat(c.hang(&c.retries, 6), c.hang(&c.deliveries, 2))
		c.mu.Lock()
		for _, o := range all[:4] {
			o.isReplay = true
		}
		c.mu.Unlock()
		go c.replays.take(c.Context(), nil)
		for range cancelAfter/time.Second + 3 {
			c.retries.take(c.Context(), make(chan struct{}, 1))
			c.finish(c.hang(&c.retries, 1)[0])
			time.Sleep(time.Second)
		}
		c.wantCancelled(0, all, 2, 3)
		if c.enter(&occupant{event: all[3].event, isReplay: true}) {
			t.Fatal("a cancelled replay was admitted before another had ended")
		}
		all[5].cancel(context.DeadlineExceeded)
		synctest.Wait()
		if c.join(&c.retries, all[5].event) == nil {
			t.Error("the slow replays keep out the retry of a message that timed out")
		}
	})
}

func TestReplayThatCannotGetRoomDoesNotHideWaitingDeliveries(t *testing.T) {
	withCrowd(t, func(c *testCrowd) {
		all := c.hang(&c.deliveries, 4)
		go c.replays.take(c.Context(), nil)
		c.wantCancelled(cancelAfter/2, all)
		c.wait(&c.deliveries)
		c.wantCancelled(cancelAfter+3*crowdReview, all, 2, 3)
	})
}
