package openapi

import (
	"encoding/base64"
	"maps"
	"math"
	"strconv"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// schemas holds the JSON Schemas of the named types that routes use.
type schemas map[string]object

const decimalPattern = `^-?(0|[1-9][0-9]*)(\.[0-9]+)?`

var scalars = map[catalogue.Scalar]object{
	catalogue.Bool:   {"type": "boolean"},
	catalogue.String: {"type": "string"},
	catalogue.Int32: {
		"type": "integer", "format": "int32", "minimum": math.MinInt32, "maximum": math.MaxInt32,
	},
	catalogue.Int64:     {"type": "integer", "format": "int64"},
	catalogue.Float64:   {"type": "number", "format": "double"},
	catalogue.Decimal:   {"type": "string", "pattern": decimalPattern + "$", "maxLength": 1000},
	catalogue.UUID:      {"type": "string", "format": "uuid"},
	catalogue.Timestamp: {"type": "string", "format": "date-time"},
	catalogue.Date:      {"type": "string", "format": "date"},
	// The format "duration" has years and months, and lacks signs and fractions.
	catalogue.Duration: {
		"type":    "string",
		"pattern": `^[+-]?P([0-9]+D)?(T([0-9]+H)?([0-9]+M)?([0-9]+(\.[0-9]{1,9})?S)?)?$`,
	},
	catalogue.Bytes: {"type": "string", "contentEncoding": "base64"},
	catalogue.JSON:  {},
}

func link(name string) object { return object{"$ref": "#/components/schemas/" + name} }

// ref returns a new schema for the values of r other than null.
func (s schemas) ref(r catalogue.Ref) object {
	switch r.Kind {
	case catalogue.KindNamed:
		return s.named(r.Named)
	case catalogue.KindList:
		return object{"type": "array", "items": s.element(r)}
	case catalogue.KindMap:
		return object{"type": "object", "additionalProperties": s.element(r)}
	}
	return maps.Clone(scalars[r.Scalar])
}

func (s schemas) element(r catalogue.Ref) object { return orNull(s.ref(*r.Elem), r.Elem.MayLack()) }

func orNull(o object, nullable bool) object {
	if nullable {
		return object{"anyOf": []object{o, {"type": "null"}}}
	}
	return o
}

func (s schemas) named(t *catalogue.Type) object {
	if s[t.GoName] == nil {
		s[t.GoName] = object{} // a type may contain itself
		s[t.GoName] = describe(s.definition(t), t.Doc, t.Deprecated)
	}
	return link(t.GoName)
}

func (s schemas) definition(t *catalogue.Type) object {
	switch {
	case t.Enum != nil:
		base, keyword := enumBase(t.Enum), "enum"
		if t.Enum.Open {
			keyword = "examples"
		}
		var values []any
		for _, v := range t.Enum.Values {
			values = append(values, literal(base, v.Value))
		}
		return object{"type": scalars[base]["type"], keyword: values}
	case t.Union != nil:
		return s.union(t.Union)
	case t.Scalar != "":
		r := catalogue.Ref{Scalar: t.Scalar}
		return constrain(s.ref(r), r, t.Constraints)
	}
	return s.fields(t.Fields)
}

func enumBase(e *catalogue.Enum) catalogue.Scalar {
	if e.Integer {
		return catalogue.Int64
	}
	return catalogue.String
}

func (s schemas) union(u *catalogue.Union) object {
	tagged := func(tag object) object {
		return object{
			"type": "object", "required": []string{u.Tag}, "properties": object{u.Tag: tag},
		}
	}
	var members []object
	var known []string
	for _, m := range u.Members {
		member := s.named(m.Type)
		if u.Tag != "" {
			maps.Copy(member, tagged(object{"const": m.Value}))
		}
		members, known = append(members, member), append(known, m.Value)
	}
	if u.Open && u.Tag != "" {
		members = append(members, tagged(object{"type": "string", "not": object{"enum": known}}))
	} else if u.Open {
		members = append(members, object{"not": object{"type": append(known, "null")}})
	}
	return object{"oneOf": members}
}

func (s schemas) fields(fields []*catalogue.Field) object {
	properties := object{}
	o := object{"type": "object", "properties": properties}
	var required []string
	for _, f := range fields {
		if f.Rest {
			o["additionalProperties"] = s.element(f.Type)
			continue
		}
		// The decoder treats null like an absent member.
		member := orNull(s.value(f), f.Type.MayLack() || f.Default != nil)
		if f.Default != nil {
			member["default"] = fieldLiteral(f, *f.Default)
		} else if !f.Type.Optional {
			required = append(required, f.JSONName)
			o["required"] = required
		}
		properties[f.JSONName] = describe(member, f.Doc, f.Deprecated)
	}
	return o
}

// value returns the schema of a field's values other than null.
func (s schemas) value(f *catalogue.Field) object {
	o := constrain(s.ref(f.Type), f.Type, f.Constraints)
	if f.Encode != "" {
		o = object{"type": "string", "pattern": `^-?(0|[1-9][0-9]*)$`}
		if f.Type.Base() == catalogue.Float64 {
			o["pattern"] = decimalPattern + `([eE][+-]?[0-9]+)?$`
		}
	}
	if f.Const != nil {
		o["const"] = fieldLiteral(f, *f.Const)
	}
	if f.Example != nil {
		o["examples"] = []any{fieldLiteral(f, *f.Example)}
	}
	return o
}

func constrain(o object, r catalogue.Ref, c catalogue.Constraints) object {
	items := "Items"
	if r.Kind == catalogue.KindMap {
		items = "Properties"
	}
	for keyword, n := range map[string]*int{
		"minLength": c.MinLength, "maxLength": c.MaxLength,
		"min" + items: c.MinItems, "max" + items: c.MaxItems,
	} {
		if n != nil && r.Base() == catalogue.Bytes {
			o[keyword] = base64.StdEncoding.EncodedLen(*n)
		} else if n != nil {
			o[keyword] = *n
		}
	}
	for keyword, n := range map[string]*string{
		"minimum": c.Min, "maximum": c.Max, "multipleOf": c.MultipleOf,
	} {
		if n != nil {
			o[keyword] = literal(r.Base(), *n)
		}
	}
	for keyword, text := range map[string]string{"pattern": c.Pattern, "format": c.Format} {
		if text != "" {
			o[keyword] = text
		}
	}
	return o
}

func fieldLiteral(f *catalogue.Field, text string) any {
	switch {
	case f.Encode != "":
		return text
	case f.Type.Named != nil && f.Type.Named.Enum != nil:
		return literal(enumBase(f.Type.Named.Enum), text)
	}
	return literal(f.Type.Base(), text)
}

// literal converts a value that the catalogue has checked.
func literal(s catalogue.Scalar, text string) (v any) {
	switch s {
	case catalogue.Bool:
		v = text == "true"
	case catalogue.Int32, catalogue.Int64:
		v, _ = strconv.ParseInt(text, 10, 64)
	case catalogue.Float64:
		v, _ = strconv.ParseFloat(text, 64)
	default:
		v = text
	}
	return v
}

func describe(o object, doc, deprecated string) object {
	if doc != "" {
		o["description"] = doc
	}
	if deprecated != "" {
		o["deprecated"] = true
	}
	return o
}
