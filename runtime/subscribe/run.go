package subscribe

import (
	"context"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox"
)

// handleRun is handle for a consumer with sets. It offers d together with the deliveries that are
// queued behind it. Those stay in the queue until they are answered.
func (s *Subscriber) handleRun(
	ctx context.Context, l *lanes, d *Delivery, stop context.CancelCauseFunc,
) (delay time.Duration) {
	run := []*Delivery{d}
	results := inbox.HandleRun(ctx, func(yield func(attemptFunc) bool) {
		more := yield(func(ctx context.Context) (inbox.Outcome, error) { return s.offer(ctx, d) })
		for more {
			next := l.successor(run)
			if next == nil {
				return
			}
			taken, ok := l.tryTakeSlot(next)
			if !ok {
				return
			}
			run = append(run, next)
			more = yield(func(ctx context.Context) (inbox.Outcome, error) {
				defer l.freeSlot(taken)
				return s.offer(ctx, next)
			})
		}
	})
	for _, later := range run[len(results):] {
		if _, spooled := later.Receipt.(*held); spooled {
			later.Message.Payload = nil
		}
	}
	for n, r := range results {
		if n > 0 {
			l.proceed(run[n])
		}
		delay = s.answer(ctx, l, run[n], r, stop)
	}
	return delay
}

type attemptFunc = func(context.Context) (inbox.Outcome, error)

// successor returns the delivery that would be handled next if all of run succeeded, or nil. The
// first of run is its lane's current delivery.
func (l *lanes) successor(run []*Delivery) *Delivery {
	l.mu.Lock()
	defer l.mu.Unlock()
	first, last, n := run[0], run[len(run)-1], len(run)-1
	at := l.byKey[laneOf(first)]
	if l.isPaused || l.isStopped() || n >= len(at.queue) || n > 0 && at.queue[n-1] != last ||
		at.awaitsOther(first) {
		return nil
	}
	if next := at.queue[n]; next.Err == nil && last.Err == nil && next.Sequence > last.Sequence {
		return next
	}
	return nil
}

func (at *lane) awaitsOther(d *Delivery) bool {
	return slices.ContainsFunc(at.awaited,
		func(a *awaited) bool { return a.sequence != d.Sequence })
}

// proceed makes a queued delivery the current one, after its predecessor has succeeded.
func (l *lanes) proceed(d *Delivery) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := l.byKey[laneOf(d)]
	l.noteResult(at, 0)
	if n := slices.Index(at.queue, d); n == 0 {
		at.pop()
	} else { // a redelivery has been queued ahead of it
		at.queue = slices.Delete(at.queue, n, n+1)
	}
	at.current = d
	l.recount(at)
}
