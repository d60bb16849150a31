package subscribe

import (
	"slices"
	"sync"
	"time"
)

const (
	// turnsPerFree is how many handlers a store may have for each one that is free. A store with a
	// backlog therefore leaves a few, on which another store's message can start at once.
	turnsPerFree = 8
	// slowTurn is the length of a delivery from which its store counts as slow.
	slowTurn = 2500 * time.Millisecond
)

// turns shares a subscriber's handlers between stores. A free handler goes to the waiting store
// that has the fewest, and all slow stores together leave a quarter of the handlers to the others.
type turns struct {
	limit int
	// routing limits the deliveries whose store is being chosen. They do not wait for a handler,
	// because a message can pass another store's backlog only once its own store is known.
	routing chan struct{}

	mu      sync.Mutex
	running int
	grants  uint64
	stores  map[string]*storeTurns // those that have deliveries, or were slow
}

type storeTurns struct {
	name             string
	running, waiting []*turn // oldest first
	lastGrant        uint64
	wasSlow          bool // the last delivery took at least slowTurn
}

// turn is one delivery's claim to a handler.
type turn struct {
	store   *storeTurns
	granted chan struct{}
	began   time.Time
}

func newTurns(limit int) *turns {
	return &turns{
		limit: limit, routing: make(chan struct{}, limit), stores: map[string]*storeTurns{},
	}
}

// request queues a delivery. The caller must call end, whether or not the turn was granted.
func (ts *turns) request(store string) *turn {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	s := ts.stores[store]
	if s == nil {
		s = &storeTurns{name: store, lastGrant: ts.grants}
		ts.stores[store] = s
	}
	t := &turn{store: s, granted: make(chan struct{})}
	s.waiting = append(s.waiting, t)
	ts.grant()
	return t
}

func (ts *turns) end(t *turn) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	s := t.store
	if at := slices.Index(s.running, t); at >= 0 {
		s.running = slices.Delete(s.running, at, at+1)
		s.wasSlow = time.Since(t.began) >= slowTurn
		ts.running--
	} else {
		at = slices.Index(s.waiting, t)
		s.waiting = slices.Delete(s.waiting, at, at+1)
	}
	if len(s.running)+len(s.waiting) == 0 && !s.wasSlow {
		delete(ts.stores, s.name)
	}
	ts.grant()
}

// grant hands out the free handlers. The caller holds mu.
func (ts *turns) grant() {
	for ts.running < ts.limit {
		now := time.Now()
		s := ts.next(now)
		if s == nil {
			return
		}
		t := s.waiting[0]
		s.waiting, s.running = s.waiting[1:], append(s.running, t)
		ts.running++
		ts.grants++
		s.lastGrant, t.began = ts.grants, now
		close(t.granted)
	}
}

// next returns the store that gets a free handler, or nil.
func (ts *turns) next(now time.Time) *storeTurns {
	var best, bestFast *storeTurns
	slow := 0
	for _, s := range ts.stores {
		isSlow := s.wasSlow || len(s.running) > 0 && now.Sub(s.running[0].began) >= slowTurn
		if isSlow {
			slow += len(s.running)
		}
		if len(s.waiting) == 0 || len(s.running) >= turnsPerFree*(ts.limit-ts.running) {
			continue
		}
		if s.precedes(best) {
			best = s
		}
		if !isSlow && s.precedes(bestFast) {
			bestFast = s
		}
	}
	if slow >= ts.limit-ts.limit/4 {
		return bestFast
	}
	return best
}

func (s *storeTurns) precedes(other *storeTurns) bool {
	return other == nil || len(s.running) < len(other.running) ||
		len(s.running) == len(other.running) && s.lastGrant < other.lastGrant
}

// slot is what a running delivery holds. Either part may be missing.
type slot struct {
	turn      *turn
	semaphore chan struct{}
}

// takeSlot waits until d may run. It reports false, and has taken nothing, once the lanes are
// stopped.
func (l *lanes) takeSlot(d *Delivery) (s slot, ok bool) {
	semaphore := l.slots
	if d.route.isKnown {
		s.turn = l.turns.request(d.route.store)
		select {
		case <-s.turn.granted:
		case <-l.stopped:
		}
	} else if l.turns != nil {
		semaphore = l.turns.routing
	}
	if l.waiters.take(semaphore, l.stopped, nil) {
		s.semaphore = semaphore
	}
	if l.isStopped() || l.ctx.Err() != nil { // the end of a handler may free a slot after the stop
		l.freeSlot(s)
		return slot{}, false
	}
	return s, true
}

// tryTakeSlot takes a slot for a further message of a set, unless it would have to wait.
func (l *lanes) tryTakeSlot(d *Delivery) (s slot, ok bool) {
	if d.route.isKnown {
		s.turn = l.turns.request(d.route.store)
		select {
		case <-s.turn.granted:
		default:
			l.freeSlot(s)
			return slot{}, false
		}
	}
	select {
	case l.slots <- struct{}{}:
		s.semaphore = l.slots
		return s, true
	default:
		l.freeSlot(s)
		return slot{}, false
	}
}

func (l *lanes) freeSlot(s slot) {
	if s.semaphore != nil {
		<-s.semaphore
	}
	if s.turn != nil {
		l.turns.end(s.turn)
	}
}
