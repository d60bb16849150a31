package relayed

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/google/uuid"
)

// Turn marks the error for an event that a consumer in this process had no capacity to start.
type Turn struct {
	// Await returns once the consumer has capacity for the event, or ctx has ended. The consumer
	// keeps that capacity for the event until release is called.
	Await func(ctx context.Context) (release func())
}

func (*Turn) Error() string { return "the event waits for its turn" }

// Offers records the consumers' answers during one attempt to publish a row. If a consumer answers
// with a Turn, the relay awaits the turn and offers the row again with a new timeout. The other
// consumers are then not called again. A nil *Offers records nothing.
type Offers struct {
	mu      sync.Mutex
	turn    *Turn
	answers []answer
	earlier int // how many of the answers are from earlier offers
}

// Recipient identifies a consumer and the message that it is offered.
type Recipient struct {
	Consumer any
	Event    uuid.UUID
	Version  int32
}

type answer struct {
	Recipient
	err error
}

// OffersOf returns the offers of a row, or nil if row is nil.
func OffersOf(row Event) *Offers {
	if r, ok := row.(interface{ Offers() *Offers }); ok {
		return r.Offers()
	}
	return nil
}

// Record notes a consumer's answer to the current offer.
func (o *Offers) Record(r Recipient, err error) {
	if o == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if turn, ok := errors.AsType[*Turn](err); ok {
		o.turn = cmp.Or(o.turn, turn)
	} else {
		o.answers = append(o.answers, answer{r, err})
	}
}

// Earlier returns a consumer's answer to an earlier offer, if it gave one.
func (o *Offers) Earlier(r Recipient) (hasAnswered bool, _ error) {
	if o == nil {
		return false, nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, a := range slices.Backward(o.answers[:o.earlier]) {
		if a.Recipient == r {
			return true, a.err
		}
	}
	return false, nil
}

// Next ends the current offer. It returns the turn that the next offer needs, or nil.
func (o *Offers) Next() *Turn {
	o.mu.Lock()
	defer o.mu.Unlock()
	turn := o.turn
	o.turn, o.earlier = nil, len(o.answers)
	return turn
}
