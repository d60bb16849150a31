package exporter

import (
	"slices"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/internal/payloadschema"
	"github.com/outboxgen/outboxgen/gen/output"
)

// jsonSchema returns a schema that accepts the payload of any event, with a definition for each.
func jsonSchema(c *catalogue.Catalogue, text *catalogue.Text) ordered {
	b := payloadschema.New("#/$defs/")
	var events []object
	for _, e := range c.Events {
		events = append(events, b.Link(e.GoName))
	}
	accepted := member{"anyOf", events}
	if events == nil {
		accepted = member{"not", object{}}
	}
	defs := definitions(b, c, text)
	eachSchema(defs, func(schema object) {
		isolateRef(schema, "title", "description", "deprecated", "default", "examples", hintKey)
	})
	document := ordered{
		{"$schema", "https://json-schema.org/draft/2020-12/schema"}, {"title", c.Service}, accepted,
		{"$defs", defs},
	}
	if c.ExportFull {
		return slices.Concat(ordered{marker}, document, ordered{{hintKey, settings(c, text)}})
	}
	eachSchema(defs, separateTypes)
	eachSchema(defs, hideExtensions)
	comment := quoted{output.Marker + " ", object{hintKey: settings(c, text)}}
	return append(ordered{{"$comment", comment}}, document...)
}

// definitions returns the schemas of the events and types, in the catalogue's order.
func definitions(b *payloadschema.Builder, c *catalogue.Catalogue, text *catalogue.Text) ordered {
	b.Spellings, b.OnFields = true, annotateFields
	var all ordered
	hints := eventHints(c, text)
	for _, e := range c.Events {
		var o object
		if e.Payload != nil {
			o = b.Named(e.Payload)
		} else {
			o = b.Fields(e.Fields)
		}
		o["title"], o[hintKey] = e.TypeName(), object{"event": hints[e.TypeName()]}
		payloadschema.Describe(o, e.Doc, e.Deprecated)
		all = append(all, member{b.Namespace + e.GoName, o})
	}
	for _, t := range publicTypes(c) {
		if name := b.Namespace + t.GoName; t.Wrapped() == nil {
			b.Named(t)
			annotate(b.Defs[name], typeHints(t))
			all = append(all, member{name, b.Defs[name]})
		}
	}
	return all
}
