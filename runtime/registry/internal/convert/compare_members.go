package convert

import (
	"cmp"
	"slices"

	"github.com/outboxgen/outboxgen/internal/shape"
)

// objects compares structs and maps. A map is a struct with only undeclared members.
func (c comparison) objects(ours, theirs *shape.Type) (all differences) {
	for _, f := range ours.Fields {
		switch g := theirs.Field(f.Name); {
		case g != nil:
			all.addBelow(f.Name, c.members(f, *g))
		case theirs.Elem != nil:
			if theirs.Fields != nil {
				all.add(false, f.Name, "is not declared in the schema")
			}
			all.addBelow(f.Name, c.types(f.Type, theirs.Elem))
		case !c.reading:
			all.add(true, f.Name, "would be dropped: the schema has no such field")
		case f.Absent == shape.Required:
			all.add(true, f.Name, "is required, but the schema has no such field")
		default:
			all.add(false, f.Name, "is never set: the schema has no such field")
		}
	}
	for _, g := range theirs.Fields {
		switch {
		case ours.Field(g.Name) != nil:
		case !c.reading && g.Absent == shape.Required:
			all.add(true, g.Name, "is required by the schema, but is not in the catalogue")
		case ours.Elem != nil:
			all.addBelow(g.Name, c.types(ours.Elem, g.Type))
		case c.reading && !ours.Open && g.Name != tagMember:
			all.add(false, g.Name, "would be dropped: the catalogue has no such field")
		}
	}
	switch {
	case ours.Elem != nil && theirs.Elem != nil:
		all.addBelow("[]", c.types(ours.Elem, theirs.Elem))
	case ours.Elem != nil && !c.reading:
		all.add(true, "", "can have any members %s", c.sides("but not"))
	}
	if theirs.Loss != "" && !c.reading {
		all.add(false, "", "%s", theirs.Loss)
	}
	return all
}

// members compares a member's absence, and then its type.
func (c comparison) members(ours, theirs shape.Field) (all differences) {
	if c.reading {
		if ours.Absent != shape.Required { // null is read as absent
			return c.types(withoutNull(ours.Type), withoutNull(theirs.Type))
		}
		if theirs.Absent == shape.Optional {
			all.add(false, "", "can be absent %s", c.sides("but not"))
		}
		return append(all, c.types(ours.Type, theirs.Type)...)
	}
	const both = "cannot be both absent and null in the schema; declare one or the other"
	switch isScalar := theirs.Type.Elem == nil && theirs.Type.Kind != shape.Bytes; {
	case ours.Absent != shape.Optional, theirs.Absent == shape.Optional:
	case theirs.Absent == shape.Required:
		all.add(true, "", "can be absent %s", c.sides("but not"))
	case isPacked(ours.Type, theirs.Type, shape.TextField): // the text can be null
	case withoutNull(theirs.Type).Kind == shape.JSON && theirs.Absent == shape.Null: // a Value
	case theirs.Absent == shape.Null && ours.Type.Kind == shape.Nullable:
		all.add(true, "", both)
	case theirs.Absent == shape.Defaulted:
		all.add(false, "", "is written with the schema's default if it is absent")
	case theirs.Absent == shape.Zero && theirs.Type.Kind == shape.Enum:
		all.add(false, "", "is read as %s if it is absent", theirs.Type.Values[0])
	case theirs.Absent == shape.Zero && isScalar:
		all.add(true, "", "is read as zero if it is absent; make it optional in the schema")
	case theirs.Absent == shape.Zero && !ours.NeverEmpty:
		all.add(false, "", "is read as empty if it is absent")
	}
	return append(all, c.types(ours.Type, theirs.Type)...)
}

func variantsOf(t *shape.Type) []shape.Field {
	if t.Kind == shape.Union {
		return t.Fields
	}
	return []shape.Field{{Type: t}}
}

// unions finds the best match for each of the writer's variants. Either type may be a single one.
func (c comparison) unions(ours, theirs *shape.Type) (all differences) {
	from, to := c.direction(ours, theirs)
	matched := false
	for _, v := range variantsOf(from) {
		best := c.bestMatch(v, variantsOf(to))
		fits := best.problems() == 0
		step := ""
		if matched = matched || fits; v.Name != "" {
			step = "[" + v.Name + "]"
		}
		if fits || !c.reading || !ours.Open || to.Field(v.Name) != nil && v.Name != "" {
			all.addBelow(step, best)
		}
	}
	for i := 0; c.reading && matched && i < len(all); i++ {
		all[i].Problem = false // other messages can be read
	}
	return all
}

func (c comparison) bestMatch(v shape.Field, candidates []shape.Field) (best differences) {
	best.add(true, "", "has a variant of type %s %s", v.Type.Kind, c.sides("but not"))
	named := func(w shape.Field) bool { return v.Name != "" && w.Name == v.Name }
	if i := slices.IndexFunc(candidates, named); i >= 0 {
		candidates = candidates[i : i+1]
	}
	found, written := false, form(v.Type)
	if v.Type.Quoted && !c.reading {
		written = "string"
	}
	for _, w := range candidates {
		f := form(w.Type)
		if len(candidates) > 1 && f != written && !slices.Contains(openForms, f) &&
			!slices.Contains(openForms, written) {
			continue // the JSON type selects the variant
		}
		d := c.types(c.direction(v.Type, w.Type))
		if !found || cmp.Or(d.problems()-best.problems(), len(d)-len(best)) < 0 {
			best, found = d, true
		}
	}
	return best
}

// openForms are the results of form that can stand for any JSON type.
var openForms = []string{string(shape.Union), string(shape.JSON)}
