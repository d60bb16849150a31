package schedule

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
)

const (
	// defaultPlaces stands in for the concurrency of a consumer that has no subscriber.
	defaultPlaces = 16
	// StartupTime is how long starting a transaction may take without counting as a wait.
	StartupTime = 100 * time.Millisecond
)

// Scheduler schedules the transactions of one consumer. It is safe for concurrent use once Consumer
// and CancelAfter are set.
type Scheduler struct {
	Consumer    string
	CancelAfter time.Duration // the setting cancel_slow_after, or zero

	Places   atomic.Int32     // the subscriber's concurrency, or zero if it is unknown
	Pool     *handlertx.Slots // nil unless the store divides its pool
	Handlers atomic.Int32     // the handlers that are running, which the inbox counts

	mu     sync.Mutex
	active []*Call // calls that have a connection or may ask for one
	queued []*Call // retries and slow messages whose class is full, in order of arrival
	turns  turnQueue
	slow   slowHistory

	waits          [classes]period
	blockedRetries int         // see RetryWaits
	timer          *time.Timer // for the next review, or nil
	warnedAt       time.Time
}

// AttemptKey identifies an event until an operator replays it, which gives it a fresh start.
type AttemptKey struct {
	Event   uuid.UUID
	Replays int32
}

// Request describes a transaction for handlers.
type Request struct {
	Key     AttemptKey // zero for a batch or set of several keys
	IsRetry bool       // the message comes from the database
	// Arrived is when the message's timeout began. It is zero unless the message's sender will
	// offer it again after delivery.ErrNotStarted.
	Arrived time.Time
	// TakesTurns is set without a broker, where a refused message waits in AwaitTurn.
	TakesTurns bool
	// Others, if set, are the deliveries that need the place which this one has taken.
	Others delivery.Queue
}

type class int

const (
	classNew class = iota
	classRetry
	classSlow // the message's last call failed slowly
	classes
)

// Call is a transaction that the scheduler knows.
type Call struct {
	Request
	ctx      context.Context // nil for a turn, which only keeps a place for its message
	cancel   context.CancelCauseFunc
	class    class
	admitted chan struct{} // closed when a call that had to wait becomes active
	expiry   *time.Timer
	isLate   bool      // expiry has fired
	began    time.Time // zero until the call has a connection
	end      queueEnd  // from which the call got its turn, if it had one
}

func (c *Call) isRunning() bool { return !c.began.IsZero() }
func (c *Call) isWaiting() bool { return c.began.IsZero() }

// Enter waits until the request may ask the store for a connection. The scheduler refuses or stops
// the call by passing delivery.ErrCrowded or delivery.ErrNotStarted to cancel, which must cancel
// ctx. The caller must call Leave in any case.
func (s *Scheduler) Enter(ctx context.Context, cancel context.CancelCauseFunc, r Request) *Call {
	c := &Call{Request: r, ctx: ctx, cancel: cancel}
	if err := s.add(c); err != nil {
		cancel(err)
		return c
	}
	if deadline, ok := ctx.Deadline(); ok && !r.Arrived.IsZero() {
		// Half of the permitted tenth is left for beginning the transaction and claiming the event.
		latest := r.Arrived.Add(deadline.Sub(r.Arrived) / 20)
		c.expiry = time.AfterFunc(max(StartupTime, time.Until(latest)), func() { s.expire(c) })
	}
	if c.admitted != nil {
		select {
		case <-c.admitted:
		case <-ctx.Done():
		}
	}
	return c
}

// add makes c active, queues it, or returns the reason for refusing it.
func (s *Scheduler) add(c *Call) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer == nil {
		s.timer = time.AfterFunc(reviewInterval, s.review)
	}
	c.class = s.classOf(c.Request)
	switch {
	case c.TakesTurns && s.useTurn(c):
	case c.class == classSlow && !s.acceptsSlow(c.Key, s.count(s.keepsSlowPlace)):
		return delivery.ErrCrowded
	case c.TakesTurns && len(s.turns.waiting) > 0:
		return delivery.ErrNotStarted
	case s.hasRoom(c):
		s.active = append(s.active, c)
	default:
		c.admitted = make(chan struct{})
		s.queued = append(s.queued, c)
	}
	return nil
}

func (s *Scheduler) classOf(r Request) class {
	switch _, failedSlowly := s.slow.failedAt[r.Key]; {
	case failedSlowly:
		return classSlow
	case r.IsRetry:
		return classRetry
	}
	return classNew
}

// Begin records that c has its connection.
func (s *Scheduler) Begin(c *Call) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	c.began, s.waits[c.class] = now, period{}
	s.grantTurns()
}

// Leave records the result of c, and gives its place to another call.
func (s *Scheduler) Leave(c *Call, succeeded bool) {
	if c.expiry != nil {
		c.expiry.Stop()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.active, s.queued = without(s.active, c), without(s.queued, c)
	if c.isRunning() {
		s.recordResult(c, succeeded)
	}
	s.admit()
}

func (s *Scheduler) expire(c *Call) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.isLate = true
	s.refuseIfLate(c)
}

// The methods below require mu.

// refuseIfLate applies rule 2. While no handler is running, the call keeps waiting, because a
// timeout must reveal that the database is the cause.
func (s *Scheduler) refuseIfLate(c *Call) {
	if c.isLate && c.isWaiting() && s.Handlers.Load() > 0 && !s.hasBatch() {
		c.cancel(delivery.ErrNotStarted)
	}
}

// hasBatch reports whether several keys share one of the active calls. Such calls never leave the
// pool's queue, so a message that kept going to the back of it might never start.
func (s *Scheduler) hasBatch() bool {
	return slices.ContainsFunc(s.active, func(c *Call) bool { return c.Key == AttemptKey{} })
}

// admit activates the waiting calls for which there is room.
func (s *Scheduler) admit() {
	for {
		n := slices.IndexFunc(s.queued, s.hasRoom)
		if n < 0 {
			break
		}
		s.activate(s.queued[n])
		s.queued = slices.Delete(s.queued, n, n+1)
	}
	s.grantTurns()
}

func (s *Scheduler) activate(c *Call) {
	s.active = append(s.active, c)
	close(c.admitted)
}

// capacity applies rule 1.
func (s *Scheduler) capacity() int {
	places := cmp.Or(int(s.Places.Load()), defaultPlaces)
	if pool := s.Pool; pool != nil {
		return min(places, pool.Part(s.Consumer))
	}
	return places
}

// hasRoom applies rule 4.
func (s *Scheduler) hasRoom(c *Call) bool {
	switch {
	case c.class == classNew:
		return true
	case c.class == classSlow && s.count(s.usesSlowPlace) >= s.slowPlaces():
		return false
	}
	isRetry := func(other *Call) bool { return other.class != classNew }
	return s.CancelAfter > 0 || s.count(isRetry) < max(1, s.capacity()-1)
}

// count returns the number of active calls that match.
func (s *Scheduler) count(matches func(*Call) bool) (n int) {
	for _, c := range s.active {
		if matches(c) {
			n++
		}
	}
	return n
}

func without(calls []*Call, c *Call) []*Call {
	if n := slices.Index(calls, c); n >= 0 {
		return slices.Delete(calls, n, n+1)
	}
	return calls
}
