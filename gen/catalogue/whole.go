package catalogue

import (
	"cmp"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

// Events and union variants need methods in Go. If their type cannot have any, they become a struct
// whose one field, Value, is the whole JSON value.

func wholeField(x *typeExpr, pos diag.Pos) *fieldDraft {
	f := &Field{Name: "value", GoName: "Value", Whole: true, Pos: pos}
	return &fieldDraft{Field: f, valid: true, expr: x}
}

// wrapper returns an inline struct around a whole field.
func wrapper(f *fieldDraft) *typeExpr {
	t := &Type{Pos: f.Pos, Fields: []*Field{f.Field}}
	object := &typeDraft{Type: t, fieldDrafts: []*fieldDraft{f}}
	return &typeExpr{kind: KindNamed, object: object, pos: f.Pos}
}

// Wrapped returns the field of a struct that only wraps a union variant, or nil.
func (t *Type) Wrapped() *Field {
	if len(t.Fields) == 1 && t.Fields[0].Whole {
		return t.Fields[0]
	}
	return nil
}

// payload reads an event's fields, or its type.
func (d *decoder) payload(p source.Pair, e *eventDraft) {
	if p.Value.Kind == source.Mapping {
		e.fieldDrafts = d.fields(p.Value)
	} else {
		e.fieldDrafts = []*fieldDraft{wholeField(d.typeExpr(p.Value), p.Value.Pos)}
	}
}

// variantTable has the keys of a field that also apply to a variant.
var variantTable = table[fieldDraft]{what: "a variant", keys: append([]key[fieldDraft]{
	*fieldTable.find("type"), *fieldTable.find("encode"), *fieldTable.find("pii"),
}, constraintKeys(func(f *fieldDraft) *[]constraintDraft { return &f.constraintDrafts })...)}

// variant reads an item of an untagged union: a type, or {type: T, …}.
func (d *decoder) variant(n *source.Node) *typeExpr {
	if n.Get("type") == nil {
		return d.typeExpr(n)
	}
	f := wholeField(nil, n.Pos)
	if variantTable.decode(d, n, n.Pos, f); f.typeNode == nil {
		return nil
	}
	if f.expr = d.typeExpr(f.typeNode); f.expr == nil {
		return nil
	}
	return wrapper(f)
}

// wrapVariants wraps the variants of untagged unions that need it, and names the wrappers.
func (k *checker) wrapVariants() {
	isAlias := map[string]bool{}
	for _, t := range k.typeDrafts {
		isAlias[t.Name] = t.Scalar != "" && t.Scalar.form() == ""
	}
	for _, t := range k.typeDrafts {
		if t.tagWord.isSet() {
			continue
		}
		for i, x := range t.memberExprs {
			if x.kind != KindNamed || isAlias[x.name] {
				x = wrapper(wholeField(x, x.pos))
				t.memberExprs[i] = x
			}
			if x.object != nil && x.object.Wrapped() != nil {
				f := x.object.fieldDrafts[0]
				kind := map[Kind]string{KindList: "list", KindMap: "map"}[f.expr.kind]
				t.Union.Members[i].Value = cmp.Or(kind, f.Encode, f.expr.name, "object")
			}
		}
	}
}

// form returns the JSON type of a wrapped variant's field, or "" if its type cannot be a variant.
func (f *Field) form() string {
	switch r := f.Type; {
	case r.MayLack(), r.Base() == JSON, r.Base() == Never:
		return ""
	case r.Kind == KindList:
		return "list"
	case r.Kind == KindMap:
		return "object"
	case r.Base() == "":
		return ""
	case f.Encode == "":
		return cmp.Or(r.Base().form(), "string")
	case f.Encode == "string", f.Encode == "zoneless":
		return "string"
	}
	return "number"
}

// copyPayloadFields gives each event whose payload names a struct a copy of that struct's fields.
func (k *checker) copyPayloadFields() {
	for _, e := range k.eventDrafts {
		if len(e.fieldDrafts) != 1 || !e.fieldDrafts[0].Whole {
			continue
		}
		switch f := e.fieldDrafts[0]; {
		case f.Type.MayLack():
			k.add(diag.New(diag.TypeSyntax, f.Pos, "a payload cannot be optional or null").
				WithHelp("remove ? and |null"))
		case f.Type.Named != nil && f.Type.Named.IsStruct():
			e.Payload, e.fieldDrafts = f.Type.Named, nil
			for _, original := range k.draftOf[e.Payload].fieldDrafts {
				draft, field := *original, *original.Field
				draft.Field = &field
				e.fieldDrafts = append(e.fieldDrafts, &draft)
			}
		}
	}
}
