package exporter

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/internal/payloadschema"
	"github.com/outboxgen/outboxgen/gen/source"
)

// hintKey is the extension that holds the catalogue keys for which JSON Schema has no keyword.
// Package importer reads it.
const hintKey = "x-outboxgen"

// annotate adds the hints that are set to a schema.
func annotate(o, hints object) {
	maps.DeleteFunc(hints, func(_ string, v any) bool {
		list, isList := v.([]string)
		return isList && len(list) == 0 || v == "" || v == false
	})
	if len(hints) > 0 {
		o[hintKey] = hints
	}
}

// annotateFields adds hints to a struct's members, and puts them in the catalogue's order.
func annotateFields(o object, fields []*catalogue.Field) {
	var properties ordered
	for _, f := range fields {
		switch {
		case f.Whole:
			annotate(o, fieldHints(f))
			return
		case f.Rest:
			rest := o["additionalProperties"].(object)
			annotate(payloadschema.Describe(rest, f.Doc, ""), fieldHints(f))
		default:
			property := o["properties"].(object)[f.JSONName].(object)
			annotate(property, fieldHints(f))
			properties = append(properties, member{f.JSONName, property})
		}
	}
	o["properties"] = properties
}

func fieldHints(f *catalogue.Field) object {
	hints := object{
		"pii": f.PII, "encode": f.Encode, "deprecated": f.Deprecated,
		"previous_names": f.PreviousNames, "nullable": f.Type.Optional && f.Type.Nullable,
	}
	if f.Name != f.JSONName && !f.Whole {
		hints["name"] = f.Name
	}
	if f.GoName != catalogue.GoName(f.Name) && f.Const == nil {
		hints["go_name"] = f.GoName
	}
	if f.Encode != "" { // The schema describes the encoded form.
		hints["type"] = exportedType(f.Type)
	}
	addSizes(hints, f.Type.Base(), f.Constraints)
	return hints
}

// exportedType returns a type's text with the name that its definition has in the export, which is
// CommonMoney for common.Money.
func exportedType(r catalogue.Ref) string {
	text := r.String()
	for r.Elem != nil {
		r = *r.Elem
	}
	if r.Named == nil {
		return text
	}
	return strings.Replace(text, r.Named.Name, r.Named.GoName, 1)
}

// addSizes adds the limits of bytes, which the schema states in characters of base64.
func addSizes(hints object, s catalogue.Scalar, c catalogue.Constraints) {
	for key, n := range map[string]*int{"min_length": c.MinLength, "max_length": c.MaxLength} {
		if s == catalogue.Bytes && n != nil {
			hints[key] = *n
		}
	}
}

func typeHints(t *catalogue.Type) object {
	var former, constants []string
	for _, f := range t.PreviousNames {
		former = append(former, f.GoName)
	}
	if t.Enum != nil {
		for _, v := range t.Enum.Values {
			constants = append(constants, strings.TrimPrefix(v.GoName, t.GoName))
		}
	}
	hints := object{
		"reserved": t.Reserved, "deprecated": t.Deprecated, "previous_names": former,
		"constants": constants,
		"open":      t.Enum != nil && t.Enum.Open || t.Union != nil && t.Union.Open,
	}
	addSizes(hints, t.Scalar, t.Constraints)
	return hints
}

var userinfo = regexp.MustCompile(`://[^/]*@`)

// except converts a mapping without some of its keys.
func except(n *source.Node, omitted ...string) (o ordered) {
	for _, p := range n.Pairs {
		switch name := p.Key.Text; {
		case slices.Contains(omitted, name):
		case name == "git" && p.Value.Kind == source.Scalar: // The URL may contain a token.
			o = append(o, member{name, userinfo.ReplaceAllString(p.Value.Text, "://")})
		case strings.HasPrefix(name, "$"): // Tools would follow a header named $ref.
			o = append(o, member{"$" + name, jsonOf(p.Value)})
		default:
			o = append(o, member{name, jsonOf(p.Value)})
		}
	}
	return o
}

func jsonOf(n *source.Node) any {
	switch {
	case n.Kind == source.Mapping:
		return except(n)
	case n.Kind == source.List:
		var items []any
		for _, item := range n.Items {
			items = append(items, jsonOf(item))
		}
		return items
	case n.Reading != source.Text && json.Valid([]byte(n.Text)):
		return json.RawMessage(n.Text)
	}
	return n.Text
}
