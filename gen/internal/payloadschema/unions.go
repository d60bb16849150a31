package payloadschema

import (
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

func (b *Builder) tagged(u *catalogue.Union) object {
	withTag := func(tag object) object {
		return object{
			"type": "object", "required": []string{u.Tag}, "properties": object{u.Tag: tag},
		}
	}
	var members []object
	var known []string
	for _, m := range u.Members {
		// Beside $ref, some generators would let the tag replace the variant's members.
		member := object{"allOf": []object{b.Named(m.Type), withTag(object{"const": m.Value})}}
		if slices.ContainsFunc(m.Type.Fields, isTypedRest) {
			// In the struct's own schema, the tag would count as part of the rest.
			tag := &catalogue.Field{
				JSONName: u.Tag, Type: catalogue.Ref{Scalar: catalogue.String}, Const: &m.Value,
			}
			member = b.Fields(append([]*catalogue.Field{tag}, m.Type.Fields...))
			member["title"] = m.Type.GoName
		}
		members, known = append(members, member), append(known, m.Value)
	}
	if u.Open {
		members = append(members, withTag(object{"type": "string", "not": object{"enum": known}}))
	}
	return object{"oneOf": members}
}

func isTypedRest(f *catalogue.Field) bool { return f.Rest && f.Type.Elem.Base() != catalogue.JSON }

func (b *Builder) untagged(u *catalogue.Union) object {
	selectors, ranks := make([]object, len(u.Members)), make([]int, len(u.Members))
	for i, m := range u.Members {
		selectors[i], ranks[i] = selector(m)
	}
	var members []object
	for i, m := range u.Members {
		var member object
		if m.Type.Wrapped() != nil {
			member = b.Fields(m.Type.Fields)
			if m.Value == "string" { // A number would select another variant.
				member["type"] = "string"
			}
		} else {
			member = b.Named(m.Type)
		}
		var preferred []object
		for j, rank := range ranks {
			if ranks[i] > 0 && (rank > ranks[i] || rank == ranks[i] && j < i) {
				preferred = append(preferred, selectors[j])
			}
		}
		if preferred != nil {
			member["not"] = object{"anyOf": preferred}
		}
		members = append(members, member)
	}
	if u.Open {
		known := append(selectors, object{"type": "null"})
		members = append(members, object{"not": object{"anyOf": known}})
	}
	return object{"oneOf": members}
}

// selector returns the schema of the values for which readers consider a variant. Among several
// structs they select the one of the highest rank; other variants have rank 0.
func selector(m catalogue.UnionMember) (o object, rank int) {
	if !strings.HasPrefix(m.Value, "object ") {
		return object{"type": strings.Replace(m.Value, "list", "array", 1)}, 0
	}
	required, constants := []string{}, object{}
	for _, f := range m.Type.Fields {
		if !f.Rest && !f.Type.Optional && f.Default == nil {
			required = append(required, f.JSONName)
		}
		if f.Const != nil {
			constants[f.JSONName] = object{"const": Literal(f.Type, *f.Const)}
		}
	}
	o = object{"type": "object", "required": required, "properties": constants}
	return o, 1 + len(required)
}
