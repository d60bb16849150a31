package lock

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// setWire records the form of an event's messages.
func (out *Event) setWire(e *catalogue.Event) {
	out.WireType, out.Codec, out.Framing = e.WireType, e.Schema.Codec, e.Schema.Framing
	out.Definition, out.SchemaReferences = e.Schema.Definition, e.SchemaReferences
	// The schema of an external event with a registry is omitted, since each message names its own.
	if !e.External || e.Schema.IsPlain() {
		out.Schema = strings.TrimSpace(e.Schema.Subject + " " + e.Schema.Record)
	}
	if !e.External {
		if out.Envelope = e.Envelope.Kind; e.Envelope.IDHeader != "" {
			out.Envelope += fmt.Sprintf(" (%s, %s)", e.Envelope.IDHeader, e.Envelope.TypeHeader)
		}
		return
	}
	list := func(places []string, none string) string {
		return cmp.Or(strings.Join(places, ", "), none)
	}
	out.External = map[string]string{
		"type": list(e.Places.Type, "none"), "id": list(e.Places.ID, "broker"),
		"key": list(e.Places.Key, "broker"), "payload": cmp.Or(e.Places.Payload, "body"),
	}
	if e.Places.OptionalKey {
		out.External["optional_key"] = "true"
	}
}
