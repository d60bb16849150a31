package outbox

import (
	"reflect"

	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
	"github.com/outboxgen/outboxgen/runtime/payload"
)

// PayloadType describes an event type to tools that handle raw payloads, such as package operate.
// The generated PayloadTypes function returns one for each event.
type PayloadType struct {
	EventType
	schema scrub.Schema
	check  func(data []byte) error
}

// PayloadTypeOf returns the description of E. Generated code passes the paths of the members that
// hold no personal data, such as total or customer/id. A path covers all nested members and omits
// list indexes. As in RFC 6901, ~ is escaped as ~0 and / as ~1.
//
// From then on, the process removes the values of the other members from the errors of E.
func PayloadTypeOf[E Event](public ...string) PayloadType {
	return payloadTypeOf(*new(E), public)
}

// payloadTypeOf has no type parameter, since the Go compiler compiles generic code again for each
// event of a catalogue.
func payloadTypeOf(zero Event, public []string) PayloadType {
	t := reflect.TypeOf(zero)
	schema := scrub.Schema{Value: zero, Public: public}
	scrub.Register(zero.EventType().String(), schema)
	return PayloadType{EventType: zero.EventType(), schema: schema, check: func(data []byte) error {
		return payload.Unmarshal(data, reflect.New(t).Interface())
	}}
}

// Check returns nil if this release can decode the payload. Otherwise it returns a *payload.Error,
// which locates the problem without quoting values.
func (t PayloadType) Check(data []byte) error { return t.check(data) }

// Redact returns the payload as JSON, with personal and unknown members replaced by a marker. If
// the type has a rest field, the names of undeclared members are hidden too. A payload that is not
// a JSON object is hidden entirely. The zero PayloadType hides every member's value.
func (t PayloadType) Redact(data []byte) []byte { return t.schema.Redact(data) }

// Personal reports whether the event has a pii field at any depth.
func (t PayloadType) Personal() bool { return scrub.IsPersonal(t.schema.Value) }
