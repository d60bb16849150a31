package catalogue

import (
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// resolveUnions resolves the types of unions, and checks that a reader can tell them apart.
func (k *checker) resolveUnions() {
	for _, t := range k.typeDrafts {
		if t.Union == nil {
			continue
		}
		var members []UnionMember
		for i, x := range t.memberExprs {
			m := t.Union.Members[i]
			if m.Type = k.memberType(x); m.Type == nil {
				continue
			}
			if !t.tagWord.isSet() {
				m.Value = m.Type.form()
			}
			if k.isApart(t, members, m) {
				members = append(members, m)
			}
		}
		t.Union.Members = members
	}
}

// memberType returns the type that an expression names, or nil if a union cannot have it.
func (k *checker) memberType(x *typeExpr) *Type {
	ref := k.resolve(x)
	switch {
	case ref == nil:
		return nil
	case ref.Kind != KindNamed || ref.MayLack():
		k.add(diag.New(diag.UnionType, x.pos, "a union member must be a named type, not %s", ref).
			WithHelp("give it a name under types, as in Text: {type: string}"))
		return nil
	case ref.Named.Wrapped() != nil && x.object.fieldDrafts[0].expr == nil:
		return nil // The unknown type has been reported.
	case ref.Named.form() == "":
		if f := ref.Named.Wrapped(); f != nil {
			ref = &f.Type
		}
		k.add(diag.New(diag.UnionType, x.pos, "a union cannot contain type %s", ref).
			WithHelp("use the name of a struct or enum, a list, a map, or a scalar other than " +
				"json; none can be optional"))
		return nil
	case ref.Named.Import != nil: // Go cannot give the union's method to another package's type.
		k.add(diag.New(diag.UnionType, x.pos,
			"a union cannot contain %s, which another catalogue declares", ref).
			WithHelp("make it a field of a struct, or declare the union in that catalogue"))
		return nil
	case ref.Named.Go != nil:
		k.add(diag.New(diag.UnionType, x.pos,
			"a union cannot contain %s, which has a custom Go type", ref).
			WithHelp("make it a field of a struct"))
		return nil
	}
	return ref.Named
}

// form returns the JSON type of t's values: object, list, string, number or boolean. It returns ""
// if t cannot be a variant, such as a union or a scalar that is only an alias in Go.
func (t *Type) form() string {
	switch {
	case t.Wrapped() != nil:
		return t.Wrapped().form()
	case t.IsStruct():
		return "object"
	case t.Enum != nil && t.Enum.Integer:
		return "number"
	case t.Enum != nil:
		return "string"
	default:
		return t.Scalar.form()
	}
}

// isApart checks that a reader cannot mistake a variant of a union for an earlier variant.
func (k *checker) isApart(t *typeDraft, before []UnionMember, m UnionMember) bool {
	same := func(other UnionMember) bool {
		areObjects := other.Type.isObject() && m.Type.isObject() // see resolveUntaggedObjects
		return other.Type == m.Type || other.Value == m.Value && !areObjects
	}
	i := slices.IndexFunc(before, same)
	switch {
	case i >= 0 && before[i].Type == m.Type:
		k.add(diag.New(diag.UnionType, m.Pos, "%s contains type %s twice", t.Name,
			m.Type.Name).
			WithHelp("declare a type for each").WithRelated(before[i].Pos, "first declared here"))
	case i >= 0:
		k.add(diag.New(diag.UnionType, m.Pos,
			"readers cannot distinguish %s from %s: both have the JSON type %s", m.Type.Name,
			before[i].Type.Name, m.Value).
			WithHelp("add a tag: {tag: kind, of: {…}}").
			WithRelated(before[i].Pos, "%s", before[i].Type.Name))
	case t.tagWord.isSet() && !m.Type.IsStruct():
		k.add(diag.New(diag.UnionType, m.Pos, "%s is not a struct, so it cannot hold the tag %s",
			m.Type.Name, t.tagWord.text).
			WithHelp("make it a struct, or remove the tag"))
	default:
		return k.hasRoom(t, m)
	}
	return false
}

// hasRoom checks that no field of the variant m has the same JSON name as the union's tag.
func (k *checker) hasRoom(t *typeDraft, m UnionMember) bool {
	for _, f := range k.draftOf[m.Type].fieldDrafts {
		if t.tagWord.isSet() && strings.EqualFold(f.JSONName, t.tagWord.text) {
			k.add(diag.New(diag.NameCollision, f.Pos, "field %s of %s and the tag of %s are both "+
				"called %s in JSON", f.Name, m.Type.Name, t.Name, f.JSONName).
				WithHelp("remove the field: the union writes and reads it").
				WithRelated(t.tagWord.pos, "the tag"))
			return false
		}
	}
	return true
}

// checkUnionsHaveValues reports a union whose variants all contain the union again, because no
// finite value has that type.
func (k *checker) checkUnionsHaveValues() {
	ends := map[*Type]bool{}
	for _, t := range k.importedTypes {
		ends[t.Type] = true
	}
	contains := func(f *fieldDraft) bool { // f requires a type with no known finite value
		return f.expr != nil && f.Type.Kind == KindNamed && !f.Type.MayLack() && !ends[f.Type.Named]
	}
	// Alternating the direction settles a long chain of types in two passes.
	order := slices.Clone(k.typeDrafts)
	for changed := true; changed; slices.Reverse(order) {
		changed = false
		for _, t := range order {
			isEnding := !slices.ContainsFunc(t.fieldDrafts, contains)
			if t.Union != nil {
				isEnding = slices.ContainsFunc(t.Union.Members,
					func(m UnionMember) bool { return ends[m.Type] })
			}
			if isEnding && !ends[t.Type] {
				ends[t.Type], changed = true, true
			}
		}
	}
	for _, t := range k.typeDrafts {
		if t.Union != nil && len(t.Union.Members) > 0 && !ends[t.Type] {
			k.add(diag.New(diag.TypeRecursive, t.Pos, "every member of %s contains %s itself",
				t.Name,
				t.Name).WithHelp("make one of them optional, a list or a map"))
		}
	}
}
