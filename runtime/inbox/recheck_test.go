package inbox

import (
	"context"
	"testing"
	"time"
)

// withCancelled starts eight slow handlers, and waits until the last four have been cancelled.
func withCancelled(t *testing.T, test func(c *testCrowd, kept, cancelled []*occupant)) {
	withCrowd(t, func(c *testCrowd) {
		all, waiter := c.hang(&c.deliveries, 8), c.wait(&c.deliveries)
		c.wantCancelled(cancelAfter+2*crowdReview, all, 4, 5, 6, 7)
		c.finish(waiter)
		test(c, all[:4], all[4:])
	})
}

// awaitRecheck offers the events in order every second, and starts the first that is admitted.
func (c *testCrowd) awaitRecheck(cancelled []*occupant) *occupant {
	c.Helper()
	for range 2 * c.recheckInterval() / time.Second {
		for _, earlier := range cancelled {
			if o := c.join(&c.retries, earlier.event); o != nil {
				c.begin(o)
				return o
			}
		}
		time.Sleep(time.Second)
	}
	c.Fatal("no event was rechecked")
	return nil
}

func TestRechecksReachEveryEventAndSpareTheKeptHandlers(t *testing.T) {
	withCancelled(t, func(c *testCrowd, kept, cancelled []*occupant) {
		for n, want := range cancelled {
			o := c.awaitRecheck(cancelled)
			if o.event != want.event {
				c.Errorf("turn %d went to an event that has had one", n)
			}
			c.wantCancelled(cancelAfter+2*crowdReview, append([]*occupant{o}, kept...), 0)
		}
	})
}

func TestRecheckContinuesOnceThereIsRoom(t *testing.T) {
	withCancelled(t, func(c *testCrowd, kept, cancelled []*occupant) {
		o := c.awaitRecheck(cancelled)
		kept[0].cancel(context.DeadlineExceeded)
		c.wantCancelled(time.Hour, []*occupant{o})
	})
}

func TestRecoveryAdmitsAllEventsUntilOneIsSlow(t *testing.T) {
	withCancelled(t, func(c *testCrowd, _, cancelled []*occupant) {
		c.finish(c.awaitRecheck(cancelled))
		slow := c.join(&c.retries, cancelled[1].event)
		if slow == nil {
			c.Fatal("a success did not admit the next event")
		}
		c.begin(slow)
		time.Sleep(cancelAfter / 2)
		queued := c.join(&c.retries, cancelled[2].event)
		c.wantCancelled(cancelAfter/2+2*crowdReview, []*occupant{slow, queued}, 0, 1)
		if c.join(&c.retries, cancelled[3].event) != nil {
			c.Error("an event was admitted after the recovery had ended")
		}
	})
}

func TestRecheckThatHasBecomeTheOldestHandlerIsKept(t *testing.T) {
	withCancelled(t, func(c *testCrowd, kept, cancelled []*occupant) {
		c.mu.Lock()
		c.limit.handlers = 1
		c.mu.Unlock()
		c.finish(c.awaitRecheck(cancelled))
		older := c.awaitRecheck(cancelled[1:])
		time.Sleep(time.Millisecond)
		newer := c.awaitRecheck(cancelled[2:])
		for _, o := range kept {
			o.cancel(context.DeadlineExceeded)
		}
		c.wantCancelled(time.Minute, []*occupant{older, newer}, 1)
	})
}
