package eventstore

import (
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// SettleParams are the parameters of Relay.Settle. Nothing changes in a shard that the relay does
// not own with the fencing token in Owned.
type SettleParams struct {
	Relay storage.ID
	Owned []Ownership
	// Published are removed from the outbox. If the catalogue asks for retention, they remain
	// readable.
	Published []storage.Position
	// Retries stay in the outbox. The relay also records a retry before an attempt that may crash
	// it, so that the attempt is always counted.
	Retries []Retry
	// DeadLetters are moved to the dead letters, which an operator can replay or discard.
	DeadLetters []DeadLetterMove
	// Blocking become dead letters that stay in the outbox and block their keys, as a Strict policy
	// requires.
	Blocking []DeadLetterMove
	// Discarded are deleted without being retained. They were discarded by an operator or
	// republished for one consumer.
	Discarded []storage.Position
	// Checkpoints are saved whoever owns their shards. A new one begins no later than the time at
	// which Published count as published.
	Checkpoints []Checkpoint
}

// Retry postpones an event by Delay.
type Retry struct {
	storage.Position
	Attempts    int32 // counted so far
	Interrupted bool  // counted before the attempt, whose result is unknown
	Delay       time.Duration
	Error       string
	ErrorClass  ErrorClass
}

// DeadLetterMove turns an event into a dead letter.
type DeadLetterMove struct {
	storage.Position
	Attempts   int32
	Error      string
	ErrorClass ErrorClass
}

// SettleResult holds the number of events changed from each list. A shortfall means that another
// relay owns the shard or the events no longer exist.
type SettleResult struct {
	Published, Retries, DeadLetters, Blocking, Discarded int
}

// Total returns how many events were changed.
func (r SettleResult) Total() int {
	return r.Published + r.Retries + r.DeadLetters + r.Blocking + r.Discarded
}
