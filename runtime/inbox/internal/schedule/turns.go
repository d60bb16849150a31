package schedule

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"
)

// turnQueue holds the messages for which a relay waits, without a broker, before it starts their
// timeout again. That timeout is usually too short for rule 5, so each hanging key keeps its place
// to the end. The oldest and the newest messages therefore get equal shares of the handlers' time.
// New events then pass a burst of hanging keys, and no event waits for ever.
type turnQueue struct {
	waiting []*Call // oldest first; their Arrived is the time of the event
	balance int     // positive if the oldest messages have had more time
}

type queueEnd int

const oldest, newest queueEnd = 1, -1

func (q *turnQueue) push(turn *Call) {
	n, _ := slices.BinarySearchFunc(q.waiting, turn, func(a, b *Call) int {
		return cmp.Or(a.Arrived.Compare(b.Arrived), bytes.Compare(a.Key.Event[:], b.Key.Event[:]))
	})
	q.waiting = slices.Insert(q.waiting, n, turn)
}

// pop removes the first turn that matches, from the end that has had less time, or returns nil.
func (q *turnQueue) pop(matches func(*Call) bool) *Call {
	end, turns := oldest, slices.All(q.waiting)
	if q.balance > 0 {
		end, turns = newest, slices.Backward(q.waiting)
	}
	for _, turn := range turns {
		if matches(turn) {
			turn.end = end
			q.waiting = without(q.waiting, turn)
			return turn
		}
	}
	return nil
}

// charge counts one reviewInterval for each call that had a turn.
func (q *turnQueue) charge(active []*Call) {
	for _, c := range active {
		q.balance += int(c.end)
	}
}

// AwaitTurn waits until there is capacity for a message that was not started, or until ctx ends.
// The capacity is kept for the message's next request until the caller calls release.
func (s *Scheduler) AwaitTurn(
	ctx context.Context, key AttemptKey, created time.Time,
) (release func()) {
	turn := &Call{Key: key, Arrived: created, admitted: make(chan struct{})}
	s.mu.Lock()
	turn.class = s.classOf(turn.Request)
	s.turns.push(turn)
	s.grantTurns()
	s.mu.Unlock()
	select {
	case <-turn.admitted:
	case <-ctx.Done():
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.active, s.turns.waiting = without(s.active, turn), without(s.turns.waiting, turn)
		s.admit()
	}
}

// The methods below require mu.

func (s *Scheduler) grantTurns() {
	for len(s.turns.waiting) > 0 && s.expectsConnection() {
		turn := s.turns.pop(s.hasRoom)
		if turn == nil {
			return
		}
		s.activate(turn)
	}
}

// expectsConnection reports whether a further call should ask for a connection. If the pool is
// unknown, one call at a time finds out by asking.
func (s *Scheduler) expectsConnection() bool {
	pool := s.Pool
	if s.hasBatch() || pool != nil && len(s.active) < pool.Part(s.Consumer) {
		return true
	}
	return s.count((*Call).isWaiting) == 0 && (pool == nil || !pool.Busy(s.Consumer))
}

// useTurn puts c in the place that was kept for its message, and reports whether there was one.
func (s *Scheduler) useTurn(c *Call) bool {
	n := slices.IndexFunc(s.active, func(t *Call) bool { return t.ctx == nil && t.Key == c.Key })
	if n >= 0 {
		c.end = s.active[n].end
		s.active[n] = c
	}
	return n >= 0
}
