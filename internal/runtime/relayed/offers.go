package relayed

import (
	"context"
	"sync"
	"sync/atomic"
)

// Turn marks the error for an event that a consumer in this process had no capacity to start.
type Turn struct {
	// Await returns once the consumer has capacity for the event, or ctx has ended. The consumer
	// keeps that capacity for the event until release is called.
	Await func(ctx context.Context) (release func())
}

func (*Turn) Error() string { return "the event waits for its turn" }

// Offers is the state of one attempt to publish a row. If the publisher sets Turn, the relay awaits
// that turn and offers the row again with a new timeout.
type Offers struct {
	Turn    atomic.Pointer[Turn]
	Ended   atomic.Int32 // the number of offers before the current one
	Answers sync.Map     // for the publisher, so that it need not call other consumers again
}

// Next ends the current offer. It returns the turn that the next offer needs, or nil.
func (o *Offers) Next() *Turn {
	o.Ended.Add(1)
	return o.Turn.Swap(nil)
}
