package catalogue

import (
	"slices"
	"strconv"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// isObject reports whether t is a struct whose fields are members in JSON.
func (t *Type) isObject() bool { return t.IsStruct() && t.Wrapped() == nil }

// resolveUntaggedObjects numbers the structs of untagged unions that have several, and checks that
// readers select the variant that was written.
func (k *checker) resolveUntaggedObjects() {
	for _, t := range k.typeDrafts {
		if t.Union == nil || t.tagWord.isSet() {
			continue
		}
		var objects []*UnionMember
		for i, m := range t.Union.Members {
			if m.Type.isObject() {
				objects = append(objects, &t.Union.Members[i])
			}
		}
		if len(objects) < 2 {
			continue
		}
		for i, m := range objects {
			m.Value = "object " + strconv.Itoa(i+1)
			j := slices.IndexFunc(objects[:i], func(other *UnionMember) bool {
				a, b := k.draftOf[m.Type].fields(), k.draftOf[other.Type].fields()
				return shadows(a, b) || shadows(b, a)
			})
			if j >= 0 {
				k.add(diag.New(diag.UnionType, m.Pos,
					"readers cannot distinguish %s from %s by their required members",
					m.Type.Name, objects[j].Type.Name).
					WithHelp("require a field that the other lacks, or add a tag: "+
						"{tag: kind, of: {…}}").
					WithRelated(objects[j].Pos, "%s", objects[j].Type.Name))
			}
		}
	}
}

// shadows reports whether readers could select the struct a for a value of the struct b.
func shadows(a, b []*Field) bool {
	lead, declared := 0, map[string]*Field{}
	for _, f := range b {
		if declared[f.JSONName] = f; f.isRequired() {
			lead--
		}
	}
	for _, f := range a {
		if !f.isRequired() {
			continue
		}
		if other := declared[f.JSONName]; other == nil || differentConstants(f, other) {
			return false
		}
		lead++
	}
	return lead >= 0
}

func differentConstants(a, b *Field) bool {
	if a.Const == nil || b.Const == nil {
		return false
	}
	areStrings := a.Type.Base() == String && b.Type.Base() == String
	if !areStrings && numberPattern.MatchString(*a.Const) && numberPattern.MatchString(*b.Const) {
		return compareNumbers(*a.Const, *b.Const) != 0
	}
	return *a.Const != *b.Const
}
