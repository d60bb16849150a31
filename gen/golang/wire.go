package golang

import (
	"slices"

	"github.com/dave/jennifer/jen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// isEnqueued reports whether the service itself produces an event.
func isEnqueued(e *catalogue.Event) bool { return e.Import == nil && !e.External }

// textFields returns the fields of a struct literal, from names and values, without empty ones.
func textFields(namesAndValues ...string) (fields []jen.Code) {
	for field := range slices.Chunk(namesAndValues, 2) {
		if field[1] != "" {
			fields = append(fields, pair(field[0], jen.Lit(field[1])))
		}
	}
	return fields
}

// wireFields returns the fields of an event's outbox.Wire.
func wireFields(e *catalogue.Event) []jen.Code {
	return textFields("Type", e.WireType, "Envelope", e.Envelope.Kind,
		"IDHeader", e.Envelope.IDHeader, "TypeHeader", e.Envelope.TypeHeader)
}

// schemaFields returns the fields of an event's outbox.Schema.
func schemaFields(e *catalogue.Event) []jen.Code {
	fields := textFields("Codec", e.Schema.Codec, "Subject", e.Schema.Subject,
		"Record", e.Schema.Record, "Framing", e.Schema.Framing)
	if e.Schema.Definition != "" && isEnqueued(e) {
		fields = append(fields, pair("Recorded", jen.True()))
	}
	return fields
}

// formats returns an inbox.Format for each of a consumer's events that other systems may send. If
// several versions share a wire type, the oldest comes first.
func formats(c *catalogue.Consumer) (all []jen.Code) {
	events := c.Received()
	slices.SortStableFunc(events, func(a, b *catalogue.Event) int { return a.Version - b.Version })
	for _, e := range events {
		x := e.Places
		if x == nil {
			continue
		}
		fields := textFields("Event", e.TypeName(), "Topic", e.Topic, "WireType", e.TypeOnWire(),
			"Payload", x.Payload)
		for i, places := range [][]string{x.Type, x.ID, x.Key} {
			if len(places) > 0 {
				fields = append(fields, pair([]string{"Type", "ID", "Key"}[i], texts(places)))
			}
		}
		if x.OptionalKey {
			fields = append(fields, pair("OptionalKey", jen.True()))
		}
		if e.External {
			fields = append(fields, pair("External", jen.True()))
		}
		if e.External && c.DerivedSources {
			fields = append(fields, pair("AnySource", jen.True()))
		}
		all = append(all, valueLines(fields...))
	}
	return all
}
