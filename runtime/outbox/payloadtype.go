package outbox

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/runtime/payload"
)

// PayloadType describes an event type to tools that handle raw payloads, such as package operate.
// The generated PayloadTypes function returns one for each event.
type PayloadType struct {
	EventType
	public []string
	check  func(data []byte) error
}

// PayloadTypeOf returns the description of E. Generated code passes the paths of the members that
// hold no personal data, such as total or customer/id. A path covers all nested members and omits
// list indexes. As in RFC 6901, ~ is escaped as ~0 and / as ~1.
func PayloadTypeOf[E Event](public ...string) PayloadType {
	return payloadTypeOf(*new(E), public)
}

// payloadTypeOf has no type parameter, since the Go compiler compiles generic code again for each
// event of a catalogue.
func payloadTypeOf(zero Event, public []string) PayloadType {
	t := reflect.TypeOf(zero)
	return PayloadType{EventType: zero.EventType(), public: public, check: func(data []byte) error {
		return payload.Unmarshal(data, reflect.New(t).Interface())
	}}
}

// Check returns nil if this release can decode the payload. Otherwise it returns a *payload.Error,
// which locates the problem without quoting values.
func (t PayloadType) Check(data []byte) error { return t.check(data) }

// Hidden replaces personal data in the output of Redact.
const Hidden = "[personal data]"

// Redact returns the payload as JSON, with personal and unknown members replaced by Hidden. A
// payload that is not a JSON object is hidden entirely. The zero PayloadType hides every member.
func (t PayloadType) Redact(data []byte) []byte {
	var members map[string]json.RawMessage
	if json.Unmarshal(data, &members) != nil || members == nil {
		return encoded(Hidden)
	}
	return t.redact(members, "")
}

// step makes a member's name a step of a path.
var step = strings.NewReplacer("~", "~0", "/", "~1")

func (t PayloadType) redact(members map[string]json.RawMessage, prefix string) []byte {
	for name, value := range members {
		members[name] = t.redactValue(value, prefix+step.Replace(name))
	}
	return encoded(members)
}

// redactValue hides a member's value, or what in it is personal data.
func (t PayloadType) redactValue(value json.RawMessage, path string) json.RawMessage {
	if slices.Contains(t.public, path) {
		return value
	}
	below := path + "/"
	if !slices.ContainsFunc(t.public, func(p string) bool { return strings.HasPrefix(p, below) }) {
		return encoded(Hidden)
	}
	var elements []json.RawMessage
	if json.Unmarshal(value, &elements) == nil && elements != nil {
		for i := range elements {
			elements[i] = t.redactValue(elements[i], path)
		}
		return encoded(elements)
	}
	var members map[string]json.RawMessage
	if json.Unmarshal(value, &members) != nil || members == nil {
		return encoded(Hidden)
	}
	return t.redact(members, below)
}

// encoded returns the JSON of what was JSON before, or of a constant, which has no error.
func encoded(v any) []byte {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(v)
	return bytes.TrimSpace(out.Bytes())
}
