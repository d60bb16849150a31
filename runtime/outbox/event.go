package outbox

import (
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/propagation"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// SupportsGenerated10 ties generated code to the runtime of its own release. Generated code refers
// to the constant at one line, whose comment says to regenerate. Each release that changes the
// templates renames the constant, so that the code of any other release fails to compile there.
const SupportsGenerated10 = true

// Ordering specifies the order in which events with the same key are published.
type Ordering uint8

const (
	// OrderingNone publishes events in any order. A key only selects the broker's partition.
	OrderingNone Ordering = iota
	// OrderingKey publishes the events of one key in the order in which they were committed. While
	// one is retried its successors wait; once it is a dead letter they are published.
	OrderingKey
	// OrderingStrict is like OrderingKey, but a dead letter also blocks its key until an operator
	// replays or discards it. It is the catalogue's default for an event with a key.
	OrderingStrict
)

// Retry is an event type's retry policy. Zero fields default to the relay's Config.
type Retry struct {
	// MaxAttempts is the number of rejections after which the event becomes a dead letter, or
	// Unlimited.
	MaxAttempts int
	// MinDelay and MaxDelay override Config.MinRetryDelay and Config.MaxRetryDelay. Set both or
	// neither.
	MinDelay, MaxDelay time.Duration
}

// EventType holds the catalogue's settings for one version of an event.
type EventType struct {
	Name     string // such as order.placed
	Version  int    // from 1
	Topic    string
	Ordering Ordering
	KeyField string // the key's path in the payload's JSON, such as order_id or order.id
	Retry    Retry
	MaxBytes int // of the payload as it is stored; 0 for no limit
	// Captured reports that Debezium publishes the event, which rules out HoldingKey.
	Captured bool
	External bool // another system produces the event
	Wire     Wire
	Schema   Schema
	// Shape describes the payload to the codec, if Schema names one. Its form is not public.
	Shape string
	// Propagate has the names, separated by spaces, of the headers that an enqueue takes from its
	// context. All events of one enqueue must have the same names.
	Propagate string
	// Scope makes the tenant part of the event's derived id.
	Scope Scope
}

// Scope holds the catalogue's keys scope and first_tenant, as the fields Header and FirstTenant.
type Scope = propagation.Scope

// Schema locates an event's schema in a schema registry. [storage.RegisteredSchema] lists its
// fields.
type Schema = storage.RegisteredSchema

// Wire specifies the form of an event's messages. [storage.Wire] lists its fields.
type Wire = storage.Wire

// policy returns what is stored with an event that has a key, or has none.
func (t EventType) policy(key string) storage.Policy {
	return storage.Policy{
		Strict:        t.Ordering == OrderingStrict,
		Unordered:     t.Ordering == OrderingNone && key != "",
		MaxAttempts:   int32(t.Retry.MaxAttempts),
		MinRetryDelay: t.Retry.MinDelay, MaxRetryDelay: t.Retry.MaxDelay, Wire: t.Wire,
		Schema: t.Schema,
	}
}

// String returns the versioned name, such as order.placed@1.
func (t EventType) String() string { return storage.TypeName(t.Name, t.Version) }

// Event is implemented by generated payload types. Each generated package also declares a narrower
// Event interface that accepts only its own catalogue's types.
type Event interface {
	EventType() EventType
	// EventKey returns the value of the key field as text, or "" if the event has no key.
	EventKey() string
}
