package inbox

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/delivery"
	"github.com/outboxgen/outboxgen/runtime/internal/relayed"
)

const (
	// warnAfter replaces Config.CancelSlowAfter in a crowd that only warns.
	warnAfter = 30 * time.Second
	// crowdReview is how often a crowd looks for waiting messages while handlers are running.
	crowdReview = time.Second
)

// evicting marks a cause of cancellation for which other work is waiting. The result matches
// ErrInFlight, so that it costs no attempt and does not look like an outage.
func evicting(cause error) error { return relayed.Mark(cause, ErrInFlight) }

var errCrowded = evicting(delivery.ErrCrowded)

// crowd keeps hanging handlers from taking all of a consumer's connections or concurrency. It does
// not know those limits, and notices instead that messages wait while none starts. It then cancels
// the newer half of the slow handlers, at no cost in attempts. Their messages may start again
// once a handler that was kept has ended, or for a recheck. The oldest handler is always kept, so
// slow work finishes.
//
// Without Config.CancelSlowAfter it logs a warning instead, because programs that were written for
// earlier releases rely on their handlers getting the whole timeout.
type crowd struct {
	consumer    string
	cancelAfter time.Duration // see Config.CancelSlowAfter

	mu         sync.Mutex
	occupants  []*occupant
	deliveries startQueue
	retries    startQueue // they have a smaller share, and so can wait while deliveries flow
	replays    startQueue // at the replayWindow; once they have passed it, they count as retries
	timer      *time.Timer
	share      retryShare
	recheck    recheck

	warnedAt time.Time

	slow map[chance]bool // the events whose last attempt was slow, and did not succeed
	// Those events are refused at these limits. Replays that only fill their own window must not
	// keep other messages out.
	limit, replayLimit slowLimit
}

// slowLimit is a number of slow handlers. The zero value sets no limit.
type slowLimit struct {
	handlers int
	setAt    time.Time
}

// startQueue records whether one kind of message gets to start.
type startQueue struct {
	blocked atomic.Int32 // messages that wait for a semaphore
	passed  atomic.Bool  // one has got its semaphore since the last review

	movedAt time.Time // when one last started
	stuckAt time.Time // since when messages have waited while none started; zero if none waits
}

// take waits for a semaphore, and lets the crowd see that wait. It reports false if ctx ends first.
func (q *startQueue) take(ctx context.Context, slots chan struct{}) bool {
	q.blocked.Add(1)
	defer q.blocked.Add(-1)
	if !take(ctx, slots) {
		return false
	}
	q.passed.Store(true)
	return true
}

// wait counts a delivery as waiting for a connection, until it calls done.
func (c *crowd) wait(ctx context.Context) (done func()) {
	o := &occupant{ctx: ctx, queue: &c.deliveries}
	c.enter(o) // which refuses only a known event
	return func() { c.leave(o, false) }
}

// patience returns the time from which a handler counts as slow.
func (c *crowd) patience() time.Duration { return cmp.Or(c.cancelAfter, warnAfter) }

// enter reports false if o's event was slow before, and must wait for other slow handlers.
func (c *crowd) enter(o *occupant) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	o.wasSlow = c.slow[o.event]
	if o.wasSlow && !c.admitSlow(o) {
		return false
	}
	if o.inShare {
		c.share.enter(o)
	}
	o.index, c.occupants = len(c.occupants), append(c.occupants, o)
	if c.timer == nil {
		c.timer = time.AfterFunc(crowdReview, c.review)
	}
	return true
}

// exceedsLimit reports whether other slow handlers leave no room for o. The caller holds mu.
func (c *crowd) exceedsLimit(o *occupant) bool {
	return c.hasReached(&c.limit, o) || o.isReplay && c.hasReached(&c.replayLimit, o)
}

// hasReached counts the slow handlers that were kept, and those that are expected to be slow. It
// leaves out new events, since a steady stream of slow ones would otherwise keep the cancelled
// events out for ever. The caller holds mu.
func (c *crowd) hasReached(l *slowLimit, except *occupant) bool {
	n := 0
	for _, o := range c.occupants {
		isSlow := o.wasSlow || o.hasRun(c.patience()) && o.began.Before(l.setAt)
		if isSlow && o != except && (o.isReplay || l != &c.replayLimit) {
			n++
		}
	}
	// The limit rises gradually, because it may date from a time when there was less room.
	return !l.setAt.IsZero() && n >= l.handlers+int(time.Since(l.setAt)/patienceMemory)
}

// begin records that o has its connection. It returns an error if o must not use it.
func (c *crowd) begin(o *occupant) error {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if o.inShare && o.began.IsZero() {
		if err := c.share.begin(o); err != nil {
			return err
		}
	}
	o.began, o.queue.movedAt, o.queue.stuckAt = now, now, time.Time{}
	return nil
}

func (c *crowd) leave(o *occupant, succeeded bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := len(c.occupants) - 1
	c.occupants[last].index = o.index
	c.occupants[o.index] = c.occupants[last]
	c.occupants = slices.Delete(c.occupants, last, last+1)
	if o.inShare && !o.began.IsZero() {
		c.share.leave(o)
	}
	if o.wasSlow && !o.began.IsZero() {
		c.noteRecovery(o, succeeded)
	}
	switch {
	case succeeded:
		delete(c.slow, o.event)
		if c.cancelAfter > 0 && o.hasRun(c.cancelAfter) { // slow work that finishes gets more room
			c.limit.handlers++
			c.replayLimit.handlers++
		}
	case c.cancelAfter > 0 && o.hasRun(c.cancelAfter) && o.event != (chance{}):
		if c.slow == nil || len(c.slow) >= maxRestricted {
			c.slow = map[chance]bool{}
		}
		c.slow[o.event] = true
	}
}

// review ends slow loans, and makes room if deliveries, retries or replays have waited for long.
func (c *crowd) review() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cancelAfter > 0 { // first, so that makeRoom does not count the handlers that this cancels
		c.reviewRechecks()
	}
	waits := map[*startQueue]bool{}
	for _, q := range c.queues() {
		passed := q.passed.Swap(false)
		waits[q] = q.blocked.Load() > 0 && !passed
	}
	for _, o := range c.occupants {
		if o.hasRun(c.patience()) {
			c.share.review(o)
		}
		waits[o.queue] = waits[o.queue] || o.began.IsZero()
		if others := delivery.From(o.ctx).Others; others != nil && !waits[&c.deliveries] {
			waits[&c.deliveries] = others.AreWaiting()
		}
	}
	for _, q := range c.queues() {
		switch {
		case !waits[q]:
			q.stuckAt = time.Time{}
		case q.stuckAt.IsZero():
			q.stuckAt = time.Now()
		case time.Since(q.stuckAt) >= c.patience():
			q.stuckAt = time.Time{}
			c.makeRoom(q)
		}
	}
	if len(c.occupants) > 0 {
		c.timer.Reset(crowdReview)
	} else {
		c.timer = nil
		c.restartWaits()
	}
}

func (c *crowd) queues() []*startQueue {
	return []*startQueue{&c.deliveries, &c.retries, &c.replays}
}

// restartWaits forgets how long messages have waited. The caller holds mu.
func (c *crowd) restartWaits() {
	for _, q := range c.queues() {
		q.stuckAt = time.Time{}
	}
}

// makeRoom cancels the newer half of the slow handlers. If there are too few for that, it lets
// stored messages borrow a connection. The caller holds mu.
func (c *crowd) makeRoom(q *startQueue) {
	var slow, waiting []*occupant
	for _, o := range c.occupants {
		switch {
		case q == &c.replays && !o.isReplay:
		case o.hasRun(c.patience()) && o.ctx.Err() == nil:
			slow = append(slow, o)
		case o.awaitsShare() && q != &c.deliveries:
			waiting = append(waiting, o)
		}
	}
	all, deliveriesMove := len(slow), time.Since(c.deliveries.movedAt) < c.patience()
	// Retries may be waiting only because their share is full, which no delivery can relieve.
	own := slices.DeleteFunc(slices.Clone(slow), func(o *occupant) bool { return o.queue != q })
	if q == &c.retries && (len(own) >= 2 || deliveriesMove) {
		slow = own
	}
	if c.cancelAfter == 0 {
		// With the setting, the replayWindow would have room for a second replay.
		if len(slow) >= 2 || len(slow) == 1 && q == &c.replays ||
			len(waiting) > 0 && (all > 0 || deliveriesMove) {
			c.warn()
		}
		return
	}
	slices.SortFunc(slow, func(a, b *occupant) int { return a.began.Compare(b.began) })
	slices.SortFunc(waiting, func(a, b *occupant) int { return a.entered.Compare(b.entered) })
	if len(slow) < 2 {
		c.share.lend(waiting)
		if q.blocked.Load() > 0 { // slow events also take a place while they wait for the share
			waiting = slices.DeleteFunc(waiting, func(o *occupant) bool { return !o.wasSlow })
			slow, all = append(slow, waiting...), all+len(waiting)
		}
	}
	n := len(slow) / 2
	if n == 0 {
		return
	}
	limit := &c.limit
	if q == &c.replays {
		limit = &c.replayLimit
	}
	if time.Since(limit.setAt) >= 2*c.recheckInterval() { // later rounds must not put rechecks off
		c.recheck.lastAt = time.Now()
	}
	c.endRecovery()
	*limit = slowLimit{all - n, time.Now()}
	for _, o := range slow[len(slow)-n:] {
		o.cancel(errCrowded)
	}
	c.restartWaits() // the room may be enough for the other queues too
}

// warn advises the setting that would make room. The caller holds mu.
func (c *crowd) warn() {
	if time.Since(c.warnedAt) < patienceMemory {
		return
	}
	c.warnedAt = time.Now()
	slow := 0
	for _, o := range c.occupants {
		if o.hasRun(warnAfter) {
			slow++
		}
	}
	if slow == 0 {
		slog.Warn("inbox: other work leaves no connection for retries and replays; enlarge the "+
			"pool, or set cancel_slow_after for the consumer, so that they can borrow one",
			"consumer", c.consumer)
		return
	}
	slog.Warn("inbox: slow handlers keep other keys waiting until their timeout; "+
		"to cancel some of them sooner, set cancel_slow_after for the consumer",
		"consumer", c.consumer, "handlers", slow)
}
