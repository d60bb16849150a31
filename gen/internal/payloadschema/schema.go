// Package payloadschema describes catalogue types in JSON Schema, for OpenAPI and for exports.
package payloadschema

import "github.com/outboxgen/outboxgen/gen/catalogue"

type object = map[string]any

// Builder makes schemas, and collects those of the named types that they refer to.
type Builder struct {
	Defs map[string]object // by Namespace and Go name
	// Namespace starts the names of definitions, to separate those of several catalogues.
	Namespace string
	// Spellings describes readers exactly, including forms that writers do not use.
	Spellings bool
	// OnFields, if set, can annotate the finished schema of a struct, payload or wrapped variant.
	OnFields func(schema object, fields []*catalogue.Field)

	prefix string
}

// New returns a Builder whose references start with prefix.
func New(prefix string) *Builder { return &Builder{Defs: map[string]object{}, prefix: prefix} }

// Link returns a reference to a definition.
func (b *Builder) Link(name string) object { return object{"$ref": b.prefix + b.Namespace + name} }

// ref returns a new schema for the values of r other than null.
func (b *Builder) ref(r catalogue.Ref, encode string) object {
	switch {
	case r.Kind == catalogue.KindList:
		return object{"type": "array", "items": b.element(r, encode)}
	case r.Kind == catalogue.KindMap:
		return object{"type": "object", "additionalProperties": b.element(r, encode)}
	case encode != "":
		return b.encoded(r, encode)
	case r.Kind == catalogue.KindNamed:
		return b.Named(r.Named)
	}
	return b.Scalar(r.Scalar)
}

func (b *Builder) element(r catalogue.Ref, encode string) object {
	return orNull(b.ref(*r.Elem, encode), r.Elem.MayLack())
}

func orNull(o object, nullable bool) object {
	if nullable {
		return object{"anyOf": []object{o, {"type": "null"}}}
	}
	return o
}

// Named defines t and returns a reference to it.
func (b *Builder) Named(t *catalogue.Type) object {
	if name := b.Namespace + t.GoName; b.Defs[name] == nil {
		b.Defs[name] = object{} // a type may contain itself
		b.Defs[name] = Describe(b.definition(t), t.Doc, t.Deprecated)
	}
	return b.Link(t.GoName)
}

func (b *Builder) definition(t *catalogue.Type) object {
	switch {
	case t.Enum != nil:
		return b.enum(t.Enum)
	case t.Union != nil && t.Union.Tag != "":
		return b.tagged(t.Union)
	case t.Union != nil:
		return b.untagged(t.Union)
	case t.Scalar != "":
		return b.constrain(b.Scalar(t.Scalar), catalogue.Ref{Scalar: t.Scalar}, t.Constraints)
	}
	return b.Fields(t.Fields)
}

func (b *Builder) enum(e *catalogue.Enum) object {
	base, hasEmpty := enumBase(e), false
	var values []any
	for _, v := range e.Values {
		values, hasEmpty = append(values, literal(base, v.Value)), hasEmpty || v.Value == ""
	}
	if !e.Open {
		return object{"type": b.Scalar(base)["type"], "enum": values}
	}
	o := b.Scalar(base)
	if o["examples"] = values; b.Spellings && !e.Integer && !hasEmpty {
		o["minLength"] = 1
	}
	return o
}

// Fields returns the schema of a struct or payload.
func (b *Builder) Fields(fields []*catalogue.Field) object {
	properties := object{}
	o := object{"type": "object", "properties": properties}
	var required []string
	for _, f := range fields {
		switch {
		case f.Whole:
			o = b.Value(f)
		case f.Rest:
			o["additionalProperties"] = b.element(f.Type, "")
		default:
			// The decoder treats null like an absent member.
			member := orNull(b.Value(f), f.Type.MayLack() || f.Default != nil)
			if f.Default != nil {
				member["default"] = fieldLiteral(f, *f.Default)
			} else if !f.Type.Optional {
				required = append(required, f.JSONName)
				o["required"] = required
			}
			properties[f.JSONName] = Describe(member, f.Doc, f.Deprecated)
		}
	}
	if b.OnFields != nil {
		b.OnFields(o, fields)
	}
	return o
}

// Value returns the schema of a field's values other than null.
func (b *Builder) Value(f *catalogue.Field) object {
	if f.Const != nil { // Constants ignore encode.
		o := b.ref(f.Type, "")
		o["const"] = Literal(f.Type, *f.Const)
		return o
	}
	o := b.ref(f.Type, f.Encode)
	if f.Encode == "" || f.Type.Elem != nil || b.Spellings {
		b.constrain(o, f.Type, f.Constraints)
	}
	// Other examples are not written as the member's JSON.
	if f.Example != nil && f.Type.Elem == nil && (f.Encode == "" || f.Encode == "string") {
		o["examples"] = []any{fieldLiteral(f, *f.Example)}
	}
	return o
}

func fieldLiteral(f *catalogue.Field, text string) any {
	if f.Encode != "" {
		return text
	}
	return Literal(f.Type, text)
}
