package exporter

import (
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/escape"
	"github.com/outboxgen/outboxgen/gen/internal/payloadschema"
)

// asyncAPI returns an AsyncAPI 3 document with a channel for each topic, an operation that sends to
// it, and one for each consumer that receives from it.
func asyncAPI(c *catalogue.Catalogue, text *catalogue.Text) ordered {
	var channels, operations, messages ordered
	for _, t := range byTopic(allEvents(c)) {
		var carried ordered
		for _, e := range t.events {
			carried = append(carried, member{id(e), link("components/messages", id(e))})
			messages = append(messages, member{id(e), message(c, e)})
		}
		channel := ordered{{"address", t.name}, {"messages", carried}}
		channels = append(channels, member{t.id(), channel})
	}
	for _, t := range byTopic(published(c)) {
		operations = append(operations, member{"send." + t.id(), t.operation("send", "")})
	}
	for _, consumer := range c.Consumers {
		for _, t := range byTopic(consumer.Received()) {
			name := "receive." + consumer.Name + "." + t.id()
			operations = append(operations, member{name, t.operation("receive", consumer.Doc)})
		}
	}
	return ordered{
		marker, {"asyncapi", "3.0.0"}, {"info", object{"title": c.Service, "version": "1"}},
		{"defaultContentType", "application/json"}, {"channels", channels},
		{"operations", operations},
		{"components", ordered{{"messages", messages}, {"schemas", componentSchemas(c, text)}}},
		{hintKey, settings(c, text)},
	}
}

func componentSchemas(c *catalogue.Catalogue, text *catalogue.Text) ordered {
	b := payloadschema.New("#/components/schemas/")
	all := definitions(b, c, text)
	for _, i := range c.Imports {
		if i.Contract != nil {
			b.Namespace = i.Name + "."
			all = append(all, definitions(b, i.Contract, i.Copy)...)
		}
	}
	eachSchema(all, adapt)
	return all
}

// adapt converts a schema to AsyncAPI's dialect, in which descriptions are Markdown and, as in
// draft 7, keywords beside $ref are ignored.
func adapt(schema object) {
	hideRefMember(schema)
	if doc, ok := schema["description"].(string); ok {
		schema["description"] = escape.Markdown(doc)
	}
	isolateRef(schema)
}

// hideRefMember describes a member named $ref by a pattern, since the official parser would take it
// for a reference.
func hideRefMember(schema object) {
	var moved any
	switch properties := schema["properties"].(type) {
	case object:
		moved = properties["$ref"]
		delete(properties, "$ref")
	case ordered:
		i := slices.IndexFunc(properties, func(m member) bool { return m.name == "$ref" })
		if i >= 0 {
			moved = properties[i].value
			schema["properties"] = slices.Delete(properties, i, i+1)
		}
	}
	if moved != nil {
		schema["patternProperties"] = object{`^\$ref$`: moved}
	}
}

func link(path ...string) object { return object{"$ref": "#/" + strings.Join(path, "/")} }

// id returns the key of an event's message and schema.
func id(e *catalogue.Event) string {
	if e.Import != nil {
		return e.Import.Name + "." + e.GoName
	}
	return e.GoName
}

// id returns the key of a channel. No topic contains two dots in a row, so keys are distinct.
func (t topic) id() string { return strings.ReplaceAll(t.name, "/", "..-") }

func (t topic) operation(action, doc string) object {
	var messages []object
	for _, e := range t.events {
		messages = append(messages, link("channels", t.id(), "messages", id(e)))
	}
	o := object{"action": action, "channel": link("channels", t.id()), "messages": messages}
	return payloadschema.Describe(o, escape.Markdown(doc), "")
}
