package multistore

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
)

const (
	// stallAfter is the least time for which a store may finish none of a consumer's deliveries.
	stallAfter = 5 * time.Second
	// stalledShare is the most deliveries that a store then keeps, unless a set or batch has more.
	stalledShare = 9
	// trialInterval is the pause between the trials of a store that has other deliveries running.
	trialInterval = 30 * time.Second
	// reviewInterval is how often a guard looks for stalled stores while deliveries are running.
	reviewInterval = 500 * time.Millisecond
)

// stallGuard keeps stores that make no progress, as behind a lock, from occupying a consumer's
// handlers and the connections that those hold. Each stalled store keeps a bounded number of
// deliveries, and so do all stalled stores together. The guard cancels the others, which costs no
// attempt, and refuses new ones.
//
// A few further deliveries are admitted as trials. Without them, a store that has recovered would
// have to wait for the other stalled stores, and healthy keys for the hanging ones that fill their
// store's share. Stores get their trials in the order in which they first asked, so that frequent
// retries give no advantage.
type stallGuard struct {
	group int // the deliveries that may share a transaction, and so are kept or cancelled together

	mu       sync.Mutex
	handlers int
	busy     map[*storeProgress]bool // the stores that have deliveries
	waiting  []*storeProgress        // the stores that were refused a trial, longest wait first
	timer    *time.Timer             // nil unless a review is planned
}

// storeProgress is a guard's record of one store. The guard's mutex protects its plain fields.
type storeProgress struct {
	running   []*guarded // oldest first
	last      time.Time  // when a delivery last finished, or the store ceased to be idle
	took      time.Duration
	cancelled time.Time // when the guard last cancelled a delivery; zero after any progress
	asked     time.Time // when the store last asked for a trial

	refused atomic.Pointer[time.Time] // the last refusal, unless the store has progressed since
}

// refusals extends a subscriber's queue by the deliveries that a guard has refused. The inbox then
// cancels some of a store's hanging handlers, which makes room in the store's share.
type refusals struct {
	queue delivery.Queue // may be nil
	store *storeProgress
}

// AreWaiting implements delivery.Queue.
func (r refusals) AreWaiting() bool {
	last := r.store.refused.Load()
	return last != nil && time.Since(*last) < stallMemory || r.queue != nil && r.queue.AreWaiting()
}

// guarded is a running delivery.
type guarded struct {
	began   time.Time
	cancel  context.CancelFunc
	isTrial bool
}

func newStallGuard(group int) *stallGuard {
	return &stallGuard{
		group: group, handlers: max(64, 3*group), busy: map[*storeProgress]bool{},
	}
}

// stallTimeout grows with the last delivery's duration, so that handlers which are always slow are
// not cancelled again and again.
func (p *storeProgress) stallTimeout() time.Duration { return max(stallAfter, 2*p.took) }

func (p *storeProgress) isStalled() bool { return time.Since(p.last) >= p.stallTimeout() }

// shares returns the deliveries that one stalled store may keep, and that all may keep together.
func (g *stallGuard) shares() (each, all int) {
	each = max(g.group, min(stalledShare, g.handlers-1))
	return each, max(each, g.handlers/4)
}

// enter returns the context for a delivery, or a nil leave if the delivery is refused. The argument
// of leave says whether the store has made progress.
func (g *stallGuard) enter(
	ctx context.Context, p *storeProgress,
) (_ context.Context, leave func(progressed bool)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	d := &guarded{began: time.Now()}
	if len(p.running) == 0 && p.cancelled.IsZero() {
		p.last = d.began
	}
	if p.isStalled() && !g.admit(p, d) {
		p.refused.Store(&d.began)
		return nil, nil
	}
	info := delivery.From(ctx)
	info.Others = refusals{info.Others, p}
	g.waiting = slices.DeleteFunc(g.waiting, func(other *storeProgress) bool { return other == p })
	ctx, d.cancel = context.WithCancel(delivery.With(ctx, info))
	p.running = append(p.running, d)
	g.busy[p] = true
	if g.timer == nil {
		g.timer = time.AfterFunc(reviewInterval, g.review)
	}
	return ctx, func(progressed bool) {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.remove(p, d)
		if progressed {
			p.last, p.took, p.cancelled = time.Now(), time.Since(d.began), time.Time{}
			p.refused.Store(nil)
		}
	}
}

// admit reports whether a stalled store may start d, which it may mark as a trial.
func (g *stallGuard) admit(p *storeProgress, d *guarded) bool {
	each, all := g.shares()
	stalled := 0
	for other := range g.busy {
		if other.isStalled() {
			stalled += len(other.running)
		}
	}
	d.isTrial = stalled >= all || len(p.running) >= each
	return !d.isTrial || p.isDueForTrial() && g.queueForTrial(p) < all+max(1, g.handlers/16)-stalled
}

// queueForTrial returns the number of stores that have waited longer for a trial than p. A free
// slot is kept for each of them, because a quiet store asks only when its message is retried. A
// store that has stopped asking loses its place.
func (g *stallGuard) queueForTrial(p *storeProgress) (ahead int) {
	g.waiting = slices.DeleteFunc(g.waiting,
		func(other *storeProgress) bool { return time.Since(other.asked) > stallMemory })
	p.asked = time.Now()
	if !slices.Contains(g.waiting, p) {
		g.waiting = append(g.waiting, p)
	}
	return slices.Index(g.waiting, p)
}

func (p *storeProgress) isDueForTrial() bool {
	n := len(p.running)
	if n == 0 {
		return time.Since(p.cancelled) >= stallAfter
	}
	return time.Since(p.cancelled) >= trialInterval && !p.isOnTrial(p.running[n-1])
}

func (p *storeProgress) isOnTrial(d *guarded) bool {
	return d.isTrial && time.Since(d.began) < p.stallTimeout()
}

func (g *stallGuard) remove(p *storeProgress, d *guarded) {
	d.cancel()
	p.running = slices.DeleteFunc(p.running, func(other *guarded) bool { return other == d })
	if len(p.running) == 0 {
		delete(g.busy, p)
	}
}

// review cancels the deliveries of stalled stores that exceed the shares.
func (g *stallGuard) review() {
	g.mu.Lock()
	defer g.mu.Unlock()
	each, room := g.shares()
	for _, group := range g.stalledGroups() {
		if group.position < each && len(group.deliveries) <= room {
			room -= len(group.deliveries)
			continue
		}
		for _, d := range group.deliveries {
			if !group.store.isOnTrial(d) {
				g.remove(group.store, d)
				group.store.cancelled = time.Now()
			}
		}
	}
	if len(g.busy) > 0 {
		g.timer.Reset(reviewInterval)
	} else {
		g.timer = nil
	}
}

type stalledGroup struct {
	store      *storeProgress
	position   int // of the first delivery among those of the store
	deliveries []*guarded
}

// stalledGroups returns the deliveries of stalled stores in the order in which they are kept: every
// store's first group precedes any store's second. Older groups come first, so that a long handler
// can finish.
func (g *stallGuard) stalledGroups() (all []stalledGroup) {
	for p := range g.busy {
		if !p.isStalled() {
			continue
		}
		position := 0
		for deliveries := range slices.Chunk(slices.Clone(p.running), g.group) {
			all = append(all, stalledGroup{p, position, deliveries})
			position += g.group
		}
	}
	slices.SortFunc(all, func(a, b stalledGroup) int {
		return cmp.Or(cmp.Compare(a.position, b.position),
			a.deliveries[0].began.Compare(b.deliveries[0].began))
	})
	return all
}
