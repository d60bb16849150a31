package importer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/internal/payloadschema"
	"github.com/outboxgen/outboxgen/gen/scalar"
	"github.com/outboxgen/outboxgen/gen/source"
)

func (r *restorer) fields(n *node) *source.Node {
	r.foreign = cmp.Or(r.foreign, n.first(restrictions...),
		n.first("$ref", "allOf", "anyOf", "oneOf"))
	fields, required := mapping(), map[string]bool{}
	for _, name := range n.get("required").all() {
		required[name.text] = true
	}
	for _, m := range r.properties(n).children {
		name, jsonName := cmp.Or(m.get(hintKey).str("name"), m.key), m.key
		if catalogue.JSONName(name, r.jsonCase) == jsonName {
			jsonName = ""
		}
		fields.Pairs = append(fields.Pairs, pair(name, r.field(m, required[m.key], jsonName)))
	}
	if rest := n.get("additionalProperties"); rest.is(kindObject) {
		keys := append(r.hinted(rest).Pairs, pair("rest", plain("true")))
		set(fields, rest.get(hintKey).str("name"), typed("{string: "+r.element(rest)+"}", keys))
	}
	return fields
}

// properties returns a struct's members, including one named $ref, which AsyncAPI has as a pattern.
func (r *restorer) properties(n *node) *node {
	all := &node{children: slices.Clip(n.get("properties").all())}
	for _, m := range n.get("patternProperties").all() {
		if m.key != `^\$ref$` {
			r.foreign = cmp.Or(r.foreign, m)
		}
		renamed := *m
		renamed.key, all.children = "$ref", append(all.children, &renamed)
	}
	return all
}

func (r *restorer) field(n *node, required bool, jsonName string) *source.Node {
	value, nullable := withoutNull(n)
	hints, keys := n.get(hintKey), r.hinted(n)
	t := hints.str("type")
	if t == "" {
		t = r.typeText(value)
		if !required && n.get("default") == nil {
			t += "?"
		}
		if nullable && (required || hints.get("nullable").isTrue()) {
			t += "|null"
		}
	}
	setText(keys, "json_name", jsonName)
	encode := hints.str("encode")
	if encode == "" || encode == "string" || strings.ContainsAny(t, "[{") {
		keys.Pairs = append(ownConstraints(value, strings.Split(strings.Split(t, "|")[0], "?")[0]),
			keys.Pairs...)
	}
	values := []*node{value.get("const"), n.get("default"), value.get("examples").get("0")}
	for i, v := range values {
		if key := []string{"const", "default", "example"}[i]; v != nil && encode == "string" {
			set(keys, key, plain(v.text))
		} else if v != nil {
			set(keys, key, toYAML(v))
		}
	}
	return typed(t, keys.Pairs)
}

func withoutNull(n *node) (value *node, nullable bool) {
	if options := n.get("anyOf").all(); len(options) == 2 && options[1].str("type") == kindNull {
		return options[0], true
	}
	return n, false
}

func (r *restorer) element(n *node) string {
	value, nullable := withoutNull(n)
	if nullable {
		return r.typeText(value) + "?"
	}
	return r.typeText(value)
}

// ownScalars maps the exporter's formats, or else JSON types, to built-in types.
var ownScalars = func() map[string]string {
	types := map[string]string{
		"decimal": "decimal", "signed-duration": "duration", kindBoolean: "bool",
		kindString: "string", kindInteger: "int64", kindNumber: "float64",
	}
	for _, t := range scalar.All {
		if t.IsInteger() {
			types[t.Name] = t.Name // An integer's format is its name.
		}
	}
	return types
}()

func (r *restorer) typeText(n *node) string {
	kind, format := n.str("type"), n.str("format")
	if format == "decimal" && len(n.get("anyOf").all()) == 2 { // a string or a number
		return format
	}
	r.foreign = cmp.Or(r.foreign, n.first("properties", "patternProperties", "enum", "oneOf",
		"anyOf", "if", "prefixItems", "uniqueItems", "exclusiveMinimum", "exclusiveMaximum"))
	switch builtIn := cmp.Or(formatTypes[format], ownScalars[format], ownScalars[kind]); {
	case referenced(n) != "":
		return referenced(n)
	case kind == kindArray:
		return "[" + r.element(n.get("items")) + "]"
	case kind == kindObject:
		return "{string: " + r.element(n.get("additionalProperties")) + "}"
	case builtIn != "":
		return builtIn
	case n.get("not") != nil && n.get("not").children == nil:
		return "never"
	}
	r.foreign = cmp.Or(r.foreign, n.first("type", "not", "allOf"))
	return "json"
}

var constraintKeys = map[string]string{
	"minLength": "min_length", "maxLength": "max_length", "pattern": "pattern", "format": "format",
	"minimum": "min", "maximum": "max", "multipleOf": "multiple_of", "minItems": "min_items",
	"maxItems": "max_items", "minProperties": "min_items", "maxProperties": "max_items",
}

// ownConstraints returns a schema's constraints, except those that its type implies.
func ownConstraints(n *node, typeText string) (limits []source.Pair) {
	implied := (&payloadschema.Builder{Spellings: true}).Scalar(catalogue.Scalar(typeText))
	for _, k := range slices.Backward(n.children) { // min before max
		if constraintKeys[k.key] != "" && fmt.Sprint(implied[k.key]) != k.text {
			limits = append(limits, pair(constraintKeys[k.key], toYAML(k)))
		}
	}
	return limits
}
