package outbox

import (
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// SupportsGenerated1 says that this runtime supports generated code of generation 1, which refers
// to it. When generated code begins to need more of the runtime, SupportsGenerated2 is added, and
// so on: newer code does not compile with an older runtime, at a line whose comment says what to
// do. None of them is ever removed, so that older code compiles with every newer runtime.
const SupportsGenerated1 = true

// SupportsGenerated2 says that this runtime supports generated code of generation 2, whose stores
// say how many relays there are, and may read several shards together.
const SupportsGenerated2 = true

// SupportsGenerated3 says that this runtime supports generated code of generation 3, whose events
// have policies of their own and may be delayed, whose stores count the backlog by topic, list what
// a transaction has enqueued and serve the commands of operators, and whose inboxes give up on
// messages and keep them.
const SupportsGenerated3 = true

// SupportsGenerated4 marks support for generated stores that use package adapter.
const SupportsGenerated4 = true

// Ordering says what one event may expect of another with the same key.
type Ordering uint8

const (
	// OrderingNone publishes events in any order. If they have a key, it only chooses the partition
	// of a broker that has partitions.
	OrderingNone Ordering = iota
	// OrderingKey publishes the events of one key in the order in which they were enqueued. While
	// one is retried its successors wait; once it is a dead letter they are published.
	OrderingKey
	// OrderingStrict is OrderingKey for events that mean nothing without their predecessors: the
	// successors of a dead letter wait, too, until an operator has replayed or discarded it.
	OrderingStrict
)

// Retry says how often an event is tried, and when. The zero value of a field leaves it to the
// relay's Config.
type Retry struct {
	// MaxAttempts is how many attempts the broker may refuse before the event becomes a dead
	// letter, or Unlimited.
	MaxAttempts int
	// MinDelay and MaxDelay bound the delay before the next attempt, as Config.MinRetryDelay and
	// Config.MaxRetryDelay do. Give both or neither.
	MinDelay, MaxDelay time.Duration
}

// EventType is what the catalogue says of all events of one name and version.
type EventType struct {
	Name     string // such as order.placed
	Version  int    // from 1
	Topic    string
	Ordering Ordering
	Retry    Retry
	MaxBytes int // of the payload as it is stored; 0 for no limit
}

// policy returns what is stored with an event that has a key, or has none.
func (t EventType) policy(key string) storage.Policy {
	return storage.Policy{
		Strict:        t.Ordering == OrderingStrict,
		Unordered:     t.Ordering == OrderingNone && key != "",
		MaxAttempts:   int32(t.Retry.MaxAttempts),
		MinRetryDelay: t.Retry.MinDelay, MaxRetryDelay: t.Retry.MaxDelay,
	}
}

// String returns the name that the catalogue, the broker and every message uses: order.placed@1.
func (t EventType) String() string { return storage.TypeName(t.Name, t.Version) }

// Event is a payload that a catalogue declares. Generated payload types implement it, and each
// generated package has an interface Event of its own, which only the types of its catalogue
// implement.
type Event interface {
	EventType() EventType
	// EventKey returns the value of the key field as text, or "" if the event has no key.
	EventKey() string
}
