package inbox

import (
	"context"
	"errors"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/relayed"
)

// lendingPeriod is how long retries may borrow after their share was last seen to be stuck. It is
// needed because a crowd does not see other consumers' handlers end, and the pool may stay busy.
const lendingPeriod = time.Minute

// errMayBorrow ends a wait for the retries' share, so that the message asks for a loan instead.
var errMayBorrow = errors.New("inbox: the message may borrow a connection")

var errLateTurn = relayed.Mark(errors.New("the handler timed out after a long wait for a "+
	"connection, and would start late again, so the message waits, at no cost in attempts"),
	errCrowded)

// retryShare keeps stored messages moving when slow handlers hold the retries' share of the pool.
// On a small pool that share is one connection, or none while other consumers' handlers hang, so
// the crowd has no second handler to cancel. Messages that are not known to be slow then borrow a
// connection, and the crowd cancels each one that turns out to be slow. The crowd's mu guards it.
type retryShare struct {
	lendsUntil time.Time
	cannotLend bool // the store has only one connection for handlers
	// ranShort has the events that timed out after a long wait for the share. The value is false
	// once the event has passed up a turn.
	ranShort map[chance]bool
}

func (o *occupant) awaitsShare() bool { return o.inShare && o.began.IsZero() && o.ctx.Err() == nil }

// lend lets the occupants that wait for the share borrow instead, and later ones too.
func (s *retryShare) lend(waiting []*occupant) {
	for _, o := range waiting {
		s.lendsUntil = time.Now().Add(lendingPeriod)
		if !o.wasSlow && !s.cannotLend {
			o.cancel(errMayBorrow)
		}
	}
}

// decline records that the store has put a borrower in the share.
func (c *crowd) decline(o *occupant, canLend bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	o.inShare, o.onLoan = true, false
	c.share.lendsUntil, c.share.cannotLend = time.Time{}, !canLend
}

// review ends the loan of a slow handler, or prolongs the lending if the handler has the share.
func (s *retryShare) review(slow *occupant) {
	if slow.onLoan {
		slow.cancel(errCrowded)
	} else if slow.inShare && time.Now().Before(s.lendsUntil) {
		s.lendsUntil = time.Now().Add(lendingPeriod)
	}
}

func (s *retryShare) enter(o *occupant) {
	o.entered = time.Now()
	if o.isRecheck || !o.wasSlow && o.entered.Before(s.lendsUntil) {
		o.inShare, o.onLoan = false, true
	}
}

// begin returns an error if o must give its connection back.
//
// A timeout after a long wait costs no attempt. Two hanging messages that take turns would each
// wait for the other, and never be parked, and two slow ones would never finish. After such a
// timeout, a message therefore passes up one late turn, which lets the next message start on time.
// It passes up another whenever a late start has timed out.
func (s *retryShare) begin(o *occupant) error {
	if err := context.Cause(o.ctx); err != nil {
		return err
	}
	if s.ranShort[o.event] && isLate(o.ctx, time.Now()) {
		s.ranShort[o.event] = false
		return errLateTurn
	}
	delete(s.ranShort, o.event)
	return nil
}

// leave records the end of a transaction that has begun.
func (s *retryShare) leave(o *occupant) {
	s.lendsUntil = time.Time{}
	if !hadItsTime(o.ctx, o.began) {
		if s.ranShort == nil || len(s.ranShort) >= maxRestricted {
			s.ranShort = map[chance]bool{}
		}
		s.ranShort[o.event] = true
		for event := range s.ranShort { // the turns that they passed up have been wasted
			s.ranShort[event] = true
		}
	}
}
