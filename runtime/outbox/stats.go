package outbox

import (
	"sync/atomic"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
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
	Backlog eventstore.Backlog
	// Topics lists, by name, the topics that are unreachable or have pending events or dead
	// letters. Run updates the counts every ten seconds, if the generated store supports them.
	Topics []TopicStats
}

type counters struct {
	published, retried, dead, lostSettles, leasesLost atomic.Int64
	listening                                         atomic.Bool
}
