package catalogue

import (
	"slices"

	"github.com/outboxgen/outboxgen/internal/shape"
)

// A derived schema packs the values that its format has no type for into records, which the codec
// unpacks. See shape.TextField.

func stringField(name string, optional bool) *Field {
	return &Field{Name: name, JSONName: name,
		Type: Ref{Kind: KindScalar, Scalar: String, Optional: optional}}
}

// jsonText is the record that holds any value as text.
var jsonText = &Type{Name: "JSONText", Fields: []*Field{stringField(shape.TextField, false)}}

// schemaFields returns the fields of the record for a struct or a tagged union.
func (d *deriver) schemaFields(t *Type) (all []*Field) {
	if t == jsonText {
		return t.Fields
	}
	if t.Union != nil {
		return variantFields(t.Union)
	}
	for _, f := range t.Fields {
		packed := *f
		packed.Type = d.packed(f.Type)
		switch named := packed.Type.Named; {
		case f.Whole && named != nil && named.Union != nil && !f.Type.MayLack():
			return variantFields(named.Union)
		case f.Whole:
			return jsonText.Fields
		case f.Rest:
			packed = *stringField(shape.RestField, true)
		case !schemaName.MatchString(f.JSONName),
			slices.Contains([]string{shape.TextField, shape.RestField, shape.TagField}, f.JSONName):
			d.refuse(f, "has no name that a schema allows")
		}
		all = append(all, &packed)
	}
	return all
}

// variantFields returns the fields of the record for a union, or nil if the union has no tags that
// give distinct names. A new variant is a new optional field, which both formats find compatible.
func variantFields(u *Union) []*Field {
	all := []*Field{stringField(shape.TagField, false)}
	for _, m := range u.Members {
		name := shape.VariantField(m.Value)
		if u.Tag == "" || slices.ContainsFunc(all, func(f *Field) bool { return f.Name == name }) {
			return nil
		}
		all = append(all, &Field{Name: name, JSONName: name,
			Type: Ref{Kind: KindNamed, Named: m.Type, Optional: true}})
	}
	if u.Open {
		all = append(all, stringField(shape.RestField, true))
	}
	return all
}

// packed returns r with jsonText in place of each type that the event's codec cannot express.
func (d *deriver) packed(r Ref) Ref {
	text := Ref{Kind: KindNamed, Named: jsonText}
	isProtobuf := d.event.Schema.Codec == "protobuf"
	switch base := r.Base(); {
	case base == "json", base == "never", r.Optional && r.Nullable,
		r.Named != nil && r.Named.Union != nil && variantFields(r.Named.Union) == nil,
		isProtobuf && r.Elem != nil && r.Nullable:
		text.Optional = r.Optional
		return text
	case r.Elem == nil:
	case isProtobuf && (r.Elem.MayLack() || r.Elem.Elem != nil):
		r.Elem = &text
	default:
		elem := d.packed(*r.Elem)
		r.Elem = &elem
	}
	return r
}
