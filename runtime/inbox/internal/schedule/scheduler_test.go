package schedule

import (
	"context"
	"log"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
)

const (
	setting, timeout = 5 * time.Second, 5 * time.Minute
	quick, hangs     = 50 * time.Millisecond, 24 * time.Hour
)

// consumer runs calls on a real pool, as an inbox does.
type consumer struct {
	*testing.T
	Scheduler
	slots *handlertx.Slots
}

func withConsumer(t *testing.T, connections int, cancelAfter time.Duration, test func(*consumer)) {
	synctest.Test(t, func(t *testing.T) {
		c := &consumer{T: t, slots: handlertx.NewSlots(func() int { return connections })}
		c.Consumer, c.CancelAfter = "books", cancelAfter
		c.Pool = c.slots
		test(c)
	})
}

type message struct {
	Request
	timeout                         time.Duration
	work, calls, cancelled, applied atomic.Int64
}

func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func (c *consumer) offer(m *message) (err error) {
	ctx, stop := context.WithTimeout(c.Context(), m.timeout)
	defer stop()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	m.Arrived = time.Now()
	call := c.Enter(ctx, cancel, m.Request)
	defer func() { c.Leave(call, err == nil) }()
	if ctx.Err() != nil || c.slots.Take(ctx, c.Consumer) != nil {
		return context.Cause(ctx)
	}
	defer c.slots.Release(c.Consumer)
	c.Begin(call)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if waited := time.Since(m.Arrived); waited > m.timeout/10 {
		c.Errorf("a handler started after %v of its %v", waited, m.timeout)
	}
	c.Handlers.Add(1)
	defer c.Handlers.Add(-1)
	m.calls.Add(1)
	if sleep(ctx, time.Duration(m.work.Load())) {
		m.applied.Add(1)
	} else if context.Cause(ctx) == delivery.ErrCrowded {
		m.cancelled.Add(1)
	}
	return context.Cause(ctx)
}

// send offers n messages in the background, until they are applied or the test ends.
func (c *consumer) send(n int, work time.Duration, r Request) (all []*message) {
	for range n {
		m, created := &message{Request: r, timeout: timeout}, time.Now()
		if r.TakesTurns {
			m.timeout = 9 * time.Second
		}
		m.Key.Event = uuid.New()
		m.work.Store(int64(work))
		all = append(all, m)
		go func() {
			for err := c.offer(m); err != nil && c.Context().Err() == nil; {
				release := func() {}
				if err != delivery.ErrNotStarted {
					sleep(c.Context(), 2*time.Second+time.Microsecond)
				} else if r.TakesTurns {
					release = c.AwaitTurn(c.Context(), m.Key, created)
				}
				err = c.offer(m)
				release()
			}
		}()
		time.Sleep(7 * time.Millisecond)
	}
	return all
}

type counts struct{ calls, cancelled, applied int64 }

func total(all []*message) (n counts) {
	for _, m := range all {
		n.calls += m.calls.Load()
		n.cancelled += m.cancelled.Load()
		n.applied += m.applied.Load()
	}
	return n
}

func (c *consumer) wantAfter(d time.Duration, all []*message, want counts) {
	c.Helper()
	time.Sleep(d)
	if got := total(all); got != want {
		c.Errorf("after %v: got %+v, want %+v", d, got, want)
	}
}

var (
	delivered, stored, local = Request{}, Request{IsRetry: true}, Request{TakesTurns: true}
	appliedOnce              = counts{calls: 1, applied: 1}
)

func TestNewerHalfIsCancelledOnlyForMessagesThatWait(t *testing.T) {
	for _, waiter := range []Request{delivered, stored} {
		withConsumer(t, 8, setting, func(c *consumer) {
			all := c.send(8, hangs, waiter)
			c.wantAfter(time.Minute, all, counts{calls: 8})
			healthy := c.send(1, quick, waiter)
			c.wantAfter(setting-time.Second, healthy, counts{})
			c.wantAfter(2*time.Second, healthy, appliedOnce)
			c.wantAfter(0, all[:4], counts{calls: 4})
			// One of the cancelled messages fits into the five places for slow ones.
			c.wantAfter(8*setting, all[4:], counts{calls: 5, cancelled: 4})
		})
	}
}

func TestSlowCallsAreNotCancelledOnceOneHasSucceeded(t *testing.T) {
	withConsumer(t, 3, setting, func(c *consumer) {
		const work = 20 * time.Second
		c.wantAfter(work, c.send(1, work, delivered), appliedOnce)
		c.wantAfter(21*work, c.send(60, work, delivered), counts{calls: 60, applied: 60})
		time.Sleep(successMemory * work)
		c.send(3, hangs, delivered)
		c.wantAfter(2*setting, c.send(1, quick, delivered), appliedOnce)
	})
}

func TestWithoutTheSettingRetriesLeaveAPlaceAndNothingIsCancelled(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	withConsumer(t, 3, 0, func(c *consumer) {
		c.wantAfter(4*time.Minute, c.send(5, hangs, stored), counts{calls: 2})
		c.wantAfter(time.Second, c.send(1, quick, delivered), appliedOnce)
	})
	if strings.Count(logged.String(), "set cancel_slow_after") != 1 {
		t.Errorf("the log is %q, want one warning that names the setting", &logged)
	}
}

func TestEveryRetryRunsBesideHangingHandlersOnASmallPool(t *testing.T) {
	for _, cancelAfter := range []time.Duration{0, setting} {
		for connections := 1; connections <= 4; connections++ {
			withConsumer(t, connections, cancelAfter, func(c *consumer) {
				all := c.send(6, hangs, stored)
				time.Sleep(12 * timeout)
				for _, m := range slices.Backward(all) {
					m.work.Store(int64(quick))
					time.Sleep(12 * timeout)
					if m.applied.Load() != 1 {
						c.Errorf("setting %v, %d connections: a repaired message has not run",
							cancelAfter, connections)
					}
				}
			})
		}
	}
}

func TestRepairedMessagePassesHandlersThatStillHang(t *testing.T) {
	withConsumer(t, 3, setting, func(c *consumer) {
		all := c.send(3, hangs, delivered)
		c.wantAfter(2*setting, c.send(1, quick, delivered), appliedOnce)
		all[2].work.Store(int64(quick))
		c.wantAfter(12*setting, all[2:], counts{calls: 2, cancelled: 1, applied: 1})
		c.wantAfter(0, all[:1], counts{calls: 1})
	})
}

func TestOldAndNewEventsTakeTurnsWithoutABroker(t *testing.T) {
	withConsumer(t, 3, setting, func(c *consumer) {
		all := c.send(50, hangs, local)
		for range 4 {
			c.wantAfter(30*time.Second, c.send(1, quick, local), appliedOnce)
		}
		time.Sleep(time.Minute)
		for _, m := range all {
			if m.calls.Load() == 0 || m.cancelled.Load() > 0 {
				c.Errorf("got %+v, want calls that ran to their timeout", total([]*message{m}))
			}
		}
	})
}

func TestMessageIsOfferedAgainIfHandlersStartDuringItsWait(t *testing.T) {
	withConsumer(t, 1, setting, func(c *consumer) {
		c.slots.TryTake("")
		all := c.send(2, 7*time.Second, local)
		time.Sleep(800 * time.Millisecond)
		c.slots.Release("")
		c.wantAfter(time.Minute, all, counts{calls: 2, applied: 2})
	})
}

func TestMessageThatStartsAtItsDeadlineHasNotFailedSlowly(t *testing.T) {
	withConsumer(t, 4, 0, func(c *consumer) {
		for waited, want := range map[time.Duration]bool{0: true, time.Second - quick: false} {
			ctx := delivery.With(c.Context(), delivery.Info{Arrived: time.Now()})
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			time.Sleep(waited)
			key := AttemptKey{Event: uuid.New()}
			call := c.Enter(ctx, func(error) { cancel() }, Request{Key: key})
			c.Begin(call)
			<-ctx.Done()
			c.Leave(call, false)
			if got := c.FailedSlowly(key); got != want {
				c.Errorf("after waiting %v: got %t, want %t", waited, got, want)
			}
		}
	})
}
