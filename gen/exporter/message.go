package exporter

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/escape"
	"github.com/outboxgen/outboxgen/gen/internal/payloadschema"
)

// headerCarriers describes the transports that do not send an event's header under its own name.
// The export serves every transport, because a catalogue does not name one.
const headerCarriers = "SQS and SNS carry this header in a JSON object in the message attribute " +
	"`outboxgen-headers`, and webhooks in one in the CloudEvents attribute `outboxheaders`."

// message returns an event's AsyncAPI message.
func message(c *catalogue.Catalogue, e *catalogue.Event) object {
	m := object{"name": e.TypeOnWire(), "payload": body(e)}
	headers := placedHeaders(e)
	switch attributes := attributes(c, e); envelope(e) {
	case binary:
		for name, schema := range attributes {
			headers["ce_"+name] = schema
		}
	case structured:
		attributes["data"], m["contentType"] = m["payload"], "application/cloudevents+json"
		m["payload"] = objectSchema(attributes, "specversion", "id", "source", "type", "data")
	}
	if e.Schema.IsPlain() {
		m["contentType"] = "application/protobuf"
	}
	for _, name := range propagatedHeaders(c, e) {
		headers[name] = object{
			"type":        "string",
			"description": "Propagated from the work that caused the event. " + headerCarriers,
		}
	}
	for name, value := range e.Headers {
		headers[name] = object{"type": "string", "default": value, "description": headerCarriers}
	}
	if len(headers) > 0 {
		m["headers"] = objectSchema(headers, requiredPlaces(e, "header.")...)
	}
	return payloadschema.Describe(m, escape.Markdown(e.Doc), e.Deprecated)
}

// propagatedHeaders returns the names that the catalogue propagates to an event that it enqueues.
func propagatedHeaders(c *catalogue.Catalogue, e *catalogue.Event) []string {
	if e.External || e.Import != nil {
		return nil
	}
	return c.Propagate
}

// requiredPlaces returns the places of an event's type and id that have a prefix, without it. Only
// the first part of a type is required.
func requiredPlaces(e *catalogue.Event, prefix string) (names []string) {
	x := cmp.Or(e.Places, new(catalogue.Places))
	for _, place := range slices.Concat(x.Type[:min(len(x.Type), 1)], x.ID) {
		if name, ok := strings.CutPrefix(place, prefix); ok && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// body returns the schema of an event's data: its payload, and its type and id if they are there.
func body(e *catalogue.Event) object {
	at := func(place string, schema object) object {
		for _, step := range slices.Backward(strings.Split(place, ".")[1:]) {
			schema = enclosing(pathEscapes.Replace(step), schema)
		}
		return schema
	}
	x := cmp.Or(e.Places, new(catalogue.Places))
	all := []object{at(x.Payload, link("components/schemas", id(e)))}
	for _, path := range requiredPlaces(e, "body") {
		schema := object{"type": []string{"string", "number"}}
		// A type such as 7 may be sent as a number.
		if slices.Equal(x.Type, []string{"body" + path}) && !json.Valid([]byte(e.TypeOnWire())) {
			schema = object{"const": e.TypeOnWire()}
		}
		all = append(all, at(path, schema))
	}
	if len(all) == 1 {
		return all[0]
	}
	return object{"allOf": all}
}

var pathEscapes = strings.NewReplacer("~1", ".", "~0", "~")

// enclosing returns the schema of a value with a member, whose name may also be a list index.
func enclosing(name string, schema any) object {
	const maxTuple = 100 // Later elements are not described.
	o := objectSchema(object{name: schema}, name)
	if i, err := strconv.ParseUint(name, 10, 31); err == nil {
		o["type"], o["minItems"] = []string{"array", "object"}, i+1
		if i < maxTuple {
			o["items"] = append(slices.Repeat([]any{object{}}, int(i)), schema)
		}
	}
	return o
}

func objectSchema(properties object, required ...string) object {
	o := object{"type": "object", "properties": properties}
	if required != nil {
		o["required"] = required
	}
	hideRefMember(o)
	return o
}

const binary, structured, plain = "binary CloudEvents", "structured CloudEvents", "plain JSON"

func envelope(e *catalogue.Event) string {
	isAttribute := func(place string) bool { return strings.HasPrefix(place, "attribute.") }
	switch x := e.Places; {
	case e.Envelope.Kind == "structured":
		return structured
	case x == nil || slices.ContainsFunc(slices.Concat(x.Type, x.ID), isAttribute):
		return binary
	}
	return plain
}

// attributes returns the schemas of an event's CloudEvents attributes.
func attributes(c *catalogue.Catalogue, e *catalogue.Event) object {
	text := object{"type": "string"}
	all := object{"specversion": object{"const": "1.0"}, "id": text, "source": text, "type": text}
	if e.Places == nil || slices.Equal(e.Places.Type, []string{"attribute.type"}) {
		all["type"] = object{"const": e.TypeOnWire()}
	}
	if e.External {
		return all
	}
	all["id"] = object{"type": "string", "format": "uuid"}
	all["source"] = object{"const": producer(c, e)}
	all["time"] = object{"type": "string", "format": "date-time"}
	if len(e.Key) > 0 {
		all["partitionkey"] = object{
			"type": "string", "description": "The value of " + escape.Markdown(keyPath(e)) + ".",
		}
	}
	return all
}

// placedHeaders returns the schemas of the named headers that hold an event's type, id or key.
func placedHeaders(e *catalogue.Event) object {
	headers, x := object{}, cmp.Or(e.Places, new(catalogue.Places))
	for _, place := range slices.Concat(x.Type, x.ID, x.Key) {
		name, ok := strings.CutPrefix(place, "header.")
		if ok && slices.Equal(x.Type, []string{place}) {
			headers[name] = object{"const": e.TypeOnWire()}
		} else if ok {
			headers[name] = object{"type": "string"}
		}
	}
	return headers
}

// facts returns the labels and values that describe an event's messages in Markdown.
func facts(c *catalogue.Catalogue, e *catalogue.Event) [][2]string {
	x := cmp.Or(e.Places, new(catalogue.Places))
	all := [][2]string{
		{"Producer", producer(c, e)}, {"Topic", e.Topic}, {"Type", e.TypeOnWire()},
		{"Envelope", envelopeFact(e)}, {"Type in", strings.Join(x.Type, ", ")},
		{"Id in", strings.Join(x.ID, ", ")}, {"Payload in", x.Payload},
		{"Key", cmp.Or(strings.Join(x.Key, ", "), keyPath(e))}, {"Stability", e.Stability},
	}
	if s := e.Schema; s.Codec != "" {
		all = append(all, [][2]string{
			{"Codec", s.Codec}, {"Framing", s.Framing}, {"Subject", s.Subject},
			{"Record", s.Record},
		}...)
	}
	if !e.External {
		all = append(all, [2]string{"Ordering", e.Ordering})
	}
	if e.SharedKey {
		all = append(all, [2]string{"Key belongs to", "all tenants"})
	} else if c.HasTenantKey(e) {
		all = append(all, [2]string{"Key belongs to", "the tenant in the header " + c.Scope})
	}
	for _, name := range slices.Sorted(maps.Keys(e.Headers)) {
		all = append(all, [2]string{"Header", name + ": " + e.Headers[name]})
	}
	all = append(all, [2]string{"Propagated headers", strings.Join(propagatedHeaders(c, e), ", ")})
	for _, former := range e.PreviousNames {
		all = append(all, [2]string{"Former name", former.Name})
	}
	return all
}

func envelopeFact(e *catalogue.Event) string {
	if e.Schema.IsPlain() && envelope(e) == plain {
		return "plain Protobuf"
	}
	return envelope(e)
}

func keyPath(e *catalogue.Event) string {
	var names []string
	for _, f := range e.Key {
		names = append(names, f.JSONName)
	}
	return strings.Join(names, ".")
}
