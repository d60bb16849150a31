package eventstore

import (
	"time"
)

// BacklogLimit caps the counts in a Backlog, to keep counting cheap. A relay with an Observer
// also counts the rest, less often, so that one topic's backlog hides no alert.
const BacklogLimit = 100_000

// Backlog describes the unpublished events of an outbox, across all relays.
type Backlog struct {
	// Pending is the number of committed, unpublished events, including those awaiting a retry, up
	// to BacklogLimit.
	Pending int
	// Oldest is the age of the oldest event counted in Pending, or 0 if there are none.
	Oldest time.Duration
	// DeadLetters is the number of dead letters, up to BacklogLimit.
	DeadLetters int
	// Delayed is the number of events that are not yet due, up to BacklogLimit.
	Delayed int
}
