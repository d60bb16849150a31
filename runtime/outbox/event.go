package outbox

import (
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// SupportsGenerated11 ties generated code to the runtime of its own release. Generated code refers
// to the constant at one line, whose comment says to regenerate. Each release that changes the
// templates renames the constant, so that the code of any other release fails to compile there.
const SupportsGenerated11 = true

// Ordering specifies the order in which events with the same key are published.
type Ordering uint8

const (
	// OrderingNone publishes events in any order. A key only selects the broker's partition.
	OrderingNone Ordering = iota
	// OrderingKey publishes the events of one key in the order in which they were committed. While
	// one is retried its successors in its topic wait; once it is a dead letter they are published.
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
	// Scope makes the tenant part of the event's derived id and, unless SharedKey is set, of its
	// ordering key.
	Scope Scope
	// SharedKey reports that the key names something that all tenants share.
	SharedKey bool
}

// Scope is the catalogue's statement of which header names the tenant. The zero value keeps no
// tenants apart.
type Scope struct {
	// Header is the name of the header.
	Header string
	// FirstTenant is the value of the header whose ids are those of a catalogue without a scope.
	FirstTenant string
}

// Qualifier returns the text that sets apart the derived ids and unique values of the tenant that
// the headers name. It returns "" if those need none, and an error if the header is missing.
func (s Scope) Qualifier(headers map[string]string) (string, error) {
	if s.Header == "" {
		return "", nil
	}
	switch tenant := headers[s.Header]; tenant {
	case "":
		return "", fmt.Errorf("the header %q is missing, and the catalogue's scope needs it to "+
			"detect duplicates; set it with outbox.ContextWithHeader", s.Header)
	case s.FirstTenant:
		return "", nil
	default:
		return tenant, nil
	}
}

// Schema names an event's codec, and locates its schema in a schema registry. It is zero
// for plain JSON.
type Schema struct {
	Codec    string // avro, protobuf or json_schema
	Subject  string
	Record   string // the full name of an Avro record or Protobuf message, or ""
	Recorded bool   // the event must be written with the schema that its catalogue records
	// Framing is "none" for Protobuf without a registry, which has no Subject, and otherwise "".
	Framing string
}

// Wire specifies the form of an event's messages. The zero value is the publisher's usual
// CloudEvent, with the type name@version.
type Wire struct {
	Type     string // such as com.acme.OrderPlaced
	Envelope string // "structured" or "plain"
	// IDHeader and TypeHeader name the headers of a plain message.
	IDHeader, TypeHeader string
}

// policy returns what is stored with an event that has a key, or has none.
func (t EventType) policy(key string) eventstore.Policy {
	return eventstore.Policy{
		Strict:        t.Ordering == OrderingStrict,
		Unordered:     t.Ordering == OrderingNone && key != "",
		Scope:         t.KeyHeader(),
		MaxAttempts:   int32(t.Retry.MaxAttempts),
		MinRetryDelay: t.Retry.MinDelay, MaxRetryDelay: t.Retry.MaxDelay,
		Wire: eventstore.Wire(t.Wire), Schema: eventstore.RegisteredSchema(t.Schema),
	}
}

// KeyHeader returns the name of the header with the tenant to whom an event's key belongs. It
// returns "" if the events have no order, or if tenants share their keys.
func (t EventType) KeyHeader() string {
	if t.SharedKey || t.Ordering == OrderingNone {
		return ""
	}
	return t.Scope.Header
}

// String returns the versioned name, such as order.placed@1.
func (t EventType) String() string { return eventstore.TypeName(t.Name, t.Version) }

// Event is implemented by generated payload types. Each generated package also declares a narrower
// Event interface that accepts only its own catalogue's types.
type Event interface {
	EventType() EventType
	// EventKey returns the value of the key field as text, or "" if the event has no key.
	EventKey() string
}
