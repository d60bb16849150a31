package importer

import (
	"cmp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/source"
)

func text(s string) *source.Node { return &source.Node{Kind: source.Scalar, Text: s} }

// plain returns a number or boolean, which is written without quotes.
func plain(s string) *source.Node {
	return &source.Node{Kind: source.Scalar, Text: s, Reading: source.Integer}
}

func list(items ...*source.Node) *source.Node {
	return &source.Node{Kind: source.List, Items: items}
}

func mapping(pairs ...source.Pair) *source.Node {
	return &source.Node{Kind: source.Mapping, Pairs: pairs}
}

func pair(key string, value *source.Node) source.Pair {
	return source.Pair{Key: text(key), Value: value}
}

func set(n *source.Node, key string, value *source.Node) {
	if p := n.Get(key); p != nil {
		p.Value = value
	} else {
		n.Pairs = append(n.Pairs, pair(key, value))
	}
}

// setText sets a key unless its value is empty.
func setText(n *source.Node, key, value string) {
	if value != "" {
		set(n, key, text(value))
	}
}

// setTexts sets a key to a list, unless that is empty.
func setTexts(n *source.Node, key string, values []string) {
	items := list()
	for _, value := range values {
		items.Items = append(items.Items, text(value))
	}
	if len(values) > 0 {
		set(n, key, items)
	}
}

// typed returns the short form of a field if it has no other keys, and otherwise the long form.
func typed(typeText string, keys []source.Pair) *source.Node {
	t := text(typeText)
	if name := strings.Trim(typeText, "[]"); typeText == "["+name+"]" {
		t = list(text(name))
	}
	if len(keys) == 0 {
		return t
	}
	return mapping(append([]source.Pair{pair("type", t)}, keys...)...)
}

func (c *converter) catalogue(first *node, topics *source.Node) *source.Node {
	service := cmp.Or(snake(first.get("info").str("title")), snake(first.doc.file.name), "service")
	root := mapping(append([]source.Pair{pair("outboxgen", plain("1")),
		pair("service", text(service))}, placeholderSettings()...)...)
	if slices.ContainsFunc(c.events, func(e *event) bool { return e.topic == "" }) {
		set(root, "defaults", mapping(pair("topic", text(cmp.Or(c.Topic, defaultTopic)))))
	}
	// Other systems do send the zero time, and a consumer must be able to pass it on.
	jsonCase, settings := c.commonCase(), mapping(pair("allow_zero", plain("true")))
	set(root, "json", settings)
	if jsonCase != "snake_case" {
		set(settings, "case", text(jsonCase))
	}
	if topics.Pairs != nil {
		set(root, "topics", topics)
	}
	c.nameTypes()
	events, types := mapping(), mapping()
	for _, e := range c.events {
		rendered := e.render(jsonCase, c.External)
		if (c.Record || e.isPlain) && e.record != "" {
			c.recordSchema(rendered, e)
		}
		events.Pairs = append(events.Pairs, pair(e.name, rendered))
	}
	for _, d := range c.types {
		types.Pairs = append(types.Pairs, pair(d.name, d.render(jsonCase)))
	}
	root.Pairs = append(root.Pairs, pair("events", events), pair("types", types))
	if shared := c.recorded.section(c.existing); shared.Pairs != nil {
		set(root, "schemas", shared)
	}
	return root
}

// placeholderSettings returns the required settings that no document describes.
func placeholderSettings() []source.Pair {
	return []source.Pair{
		pair("go", mapping(pair("package", text("events")), pair("dir", text("internal/events")))),
		pair("database", mapping(pair("engine", text("postgresql")))),
	}
}

// commonCase returns the value of json.case that leaves the fewest fields with a json_name.
func (c *converter) commonCase() string {
	cases := []string{"snake_case", "camelCase", "PascalCase", "kebab-case"}
	matches := map[string]int{}
	for _, d := range c.types {
		for _, f := range d.fields {
			for _, jsonCase := range cases {
				if catalogue.JSONName(f.name, jsonCase) == f.jsonName {
					matches[jsonCase]++
				}
			}
		}
	}
	return slices.MaxFunc(cases, func(a, b string) int { return matches[a] - matches[b] })
}

func (d *declaration) render(jsonCase string) *source.Node {
	n := mapping()
	if !d.origin.isProperty() { // Otherwise its field has the description.
		setText(n, "doc", docOf(d.origin))
	}
	if n.Pairs = append(n.Pairs, d.keys...); d.fields != nil {
		set(n, "fields", renderFields(d.fields, jsonCase))
	}
	if d.variants != nil {
		set(n, "union", d.renderVariants())
	}
	if d.open {
		set(n, "open", plain("true"))
	}
	setTexts(n, "reserved", d.reserved)
	return n
}

func (d *declaration) renderVariants() *source.Node {
	untagged, of := list(), mapping()
	for i, t := range d.variants {
		switch {
		case d.tag == "":
			untagged.Items = append(untagged.Items, typed(t.String(), t.keys()))
		case t.text == emptyRecord.text:
			of.Pairs = append(of.Pairs, pair(d.tags[i], mapping()))
		default:
			of.Pairs = append(of.Pairs, pair(d.tags[i], text(t.String())))
		}
	}
	if d.tag == "" {
		return untagged
	}
	return mapping(pair("tag", text(d.tag)), pair("of", of))
}

// keys returns the keys that a field or variant has beside its type.
func (t typeRef) keys() []source.Pair {
	keys := mapping(slices.Clone(t.limits)...)
	setText(keys, "encode", t.encode)
	return keys.Pairs
}

func renderFields(fields []*field, jsonCase string) *source.Node {
	n := mapping()
	for _, f := range fields {
		n.Pairs = append(n.Pairs, pair(f.name, f.render(jsonCase)))
	}
	return n
}

func (f *field) render(jsonCase string) *source.Node {
	keys := mapping(f.keys()...)
	if f.jsonName == "" {
		set(keys, "rest", plain("true"))
	} else if f.jsonName != catalogue.JSONName(f.name, jsonCase) {
		set(keys, "json_name", text(f.jsonName))
	}
	setText(keys, "go_name", f.goName)
	setText(keys, "doc", docOf(f.at))
	if f.at.get("deprecated").isTrue() {
		setText(keys, "deprecated", "See the original schema.")
	}
	if f.fixed != nil {
		return mapping(append([]source.Pair{pair("const", f.fixed)}, keys.Pairs...)...)
	}
	if f.fallback != nil {
		set(keys, "default", f.fallback)
	}
	if f.isPII() {
		set(keys, "pii", plain("true"))
	}
	t := f.String()
	if !f.required {
		t += "?"
	}
	if f.nullable {
		t += "|null"
	}
	return typed(t, keys.Pairs)
}
