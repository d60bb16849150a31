package outbox

import (
	"sync/atomic"
	"time"
)

// Stats holds a relay's current state and its counters since NewRelay.
type Stats struct {
	Published   int64 // acknowledged by the broker and settled
	Retried     int64 // rescheduled after a failure
	Dead        int64 // became dead letters
	LostSettles int64 // fenced off: another relay owned the shard, or the event was gone
	LeasesLost  int64 // the relay lost its lease and discarded its state

	Shards    int  // owned by the relay
	InFlight  int  // events in memory
	Held      int  // keys that wait for a retry
	Listening bool // notifications from other processes are arriving
	// Open reports whether any topic's circuit breaker is open. A breaker closes when its topic
	// responds or has no pending events.
	Open bool

	// Backlog covers the whole outbox, across all relays. Run updates it every ten seconds.
	Backlog Backlog
	// Topics lists, by name, the topics that are unreachable or have pending events or dead
	// letters. Run updates the counts every ten seconds, if the generated store supports them.
	Topics []TopicStats
}

type counters struct {
	published, retried, dead, lostSettles, leasesLost atomic.Int64
	listening                                         atomic.Bool
}

// Backlog describes the unpublished events of an outbox, across all relays.
type Backlog struct {
	// Pending is the number of committed, unpublished events, including those awaiting a retry, up
	// to 100,000.
	Pending int
	// Oldest is the age of the oldest event counted in Pending, or 0 if there are none.
	Oldest time.Duration
	// DeadLetters is the number of dead letters, up to 100,000.
	DeadLetters int
	// Delayed is the number of events that are not yet due, up to 100,000.
	Delayed int
}
