package subscribe

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/runtime/inbox"
)

// impairedAfter is how long all deliveries must fail before their handler, for example for lack of
// a database, until a member offers its messages to the others.
const impairedAfter = 10 * time.Second

// impairment tracks whether this member can handle any message.
type impairment struct {
	since     atomic.Pointer[time.Time] // the first of the current failures
	confirmed atomic.Pointer[time.Time] // the last one, once they have lasted impairedAfter
}

// Impaired reports whether all deliveries have failed before their handler for 10 s, and one did so
// within the last 10 s. An adapter should then let another member take over. An exclusive source
// is told through its UnknownVersion method.
func (s *Subscriber) Impaired() bool {
	last := s.impairment.confirmed.Load()
	return last != nil && time.Since(*last) < impairedAfter
}

// note records the result of a delivery, and reports whether it shows a lasting impairment.
func (i *impairment) note(outcome inbox.Outcome, err error) bool {
	switch {
	case err == nil && outcome == inbox.OutcomeIgnored, errors.Is(err, inbox.ErrUnknownVersion),
		errors.Is(err, relayed.ErrNoStore):
		// These may not have needed the database.
	case err != nil && missedHandler(err):
		now := time.Now()
		if since := i.since.Load(); since == nil {
			i.since.Store(&now)
		} else if now.Sub(*since) >= impairedAfter {
			i.confirmed.Store(&now)
			return true
		}
	case i.since.Load() != nil:
		i.confirmed.Store(nil)
		i.since.Store(nil)
	}
	return false
}

func missedHandler(err error) bool {
	failed, ok := errors.AsType[*inbox.HandlerError](err)
	return ok && !failed.Called &&
		!errors.Is(err, inbox.ErrInFlight) && !errors.Is(err, inbox.ErrBlocked)
}

// maxImpairedDeliveries limits the handovers of held messages. If the database is down for every
// member, further ones could exhaust a delivery limit that the source cannot see.
const maxImpairedDeliveries = 2

// offerImpaired lets another member try a delivery, in the same way as an unknown version.
func offerImpaired(source Source, d *Delivery) {
	if m, ok := d.Receipt.(*held); ok && m.holder.deliveries()(laneOf(d)) > maxImpairedDeliveries {
		return
	}
	if exclusive, ok := source.(broker.ExclusiveSource); ok {
		exclusive.UnknownVersion(d.Sequence)
	}
}
