package importer

import (
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

// tagOf returns a member that is a different constant string in each of several objects, or "".
func (c *converter) tagOf(group []alternative) string {
	if len(group) < 2 {
		return ""
	}
	for _, m := range c.object(group[0]).members {
		seen := map[string]bool{}
		for _, a := range group {
			v := c.object(a).byName[m.jsonName].constant()
			if v == nil || v.Reading != source.Text || !isJSONName(v.Text) || seen[v.Text] {
				break
			}
			seen[v.Text] = true
		}
		if len(seen) == len(group) {
			return m.jsonName
		}
	}
	return ""
}

func (c *converter) tagged(group []alternative, tag string, origin *node) typeRef {
	return c.declare("union "+keyOf(group...), namingOf(origin), origin, func(d *declaration) {
		// Any schema can extend one that does not list its variants.
		d.tag, d.open = tag, c.External ||
			discriminatorOf(origin) != "" && origin.first("oneOf", "anyOf") == nil
		for i, a := range group {
			value := c.object(a).byName[tag].constant().Text
			name := variantName(d, a, value)
			name.role = tag + " " + value
			d.tags = append(d.tags, value)
			d.variants = append(d.variants,
				c.structure(group[i:i+1], name, a.origin, selection{tag: tag}))
		}
	})
}

func variantName(union *declaration, a alternative, feature string) naming {
	name := union.inside(feature)
	if a.origin == union.origin || !a.origin.isDefinition() {
		return name
	}
	defined := namingOf(a.origin)
	defined.candidates = slices.Insert(defined.candidates, 1, name.candidates[0])
	return defined
}

// areDistinct reports whether several objects can be variants of an untagged union.
func (c *converter) areDistinct(group []alternative) bool {
	if len(group) < 2 || len(group) > maxAlternatives {
		return false
	}
	var objects []*object
	for _, a := range group {
		o := c.object(a)
		// The undeclared members of an open object could select a closed one, which drops them.
		isConfusable := func(other *object) bool {
			return o.isClosed() != other.isClosed() || o.shadows(other) || other.shadows(o)
		}
		if !c.spend(a.origin, len(objects)) || slices.ContainsFunc(objects, isConfusable) ||
			len(o.members) == 0 && !o.isClosed() {
			return false
		}
		objects = append(objects, o)
	}
	return true
}

// shadows reports whether readers could select o for a value of other. It is the compiler's rule
// for untagged unions.
func (o *object) shadows(other *object) bool {
	return o.feature(other) == "" && o.countRequired() >= other.countRequired()
}

// feature returns a required member or a constant of o that other cannot have, or "".
func (o *object) feature(other *object) string {
	for _, m := range o.members {
		theirs := other.byName[m.jsonName]
		if a, b := m.constant(), theirs.constant(); a != nil && b != nil &&
			a.Reading == b.Reading && a.Text != b.Text {
			return m.jsonName + " " + a.Text
		}
		if m.required && theirs == nil {
			return "with " + m.jsonName
		}
	}
	return ""
}

func (o *object) countRequired() (n int) {
	for _, m := range o.members {
		if m.required {
			n++
		}
	}
	return n
}

// wrapperSuffixes end the names that the compiler gives to variants without a name.
var wrapperSuffixes = strings.Fields("String Int32 Int64 Uint32 Uint64 Float64 Bool " +
	"List Map Timestamp Date UUID Bytes Decimal Zoneless")

func (c *converter) untagged(groups map[string][]alternative, origin *node) typeRef {
	if g := groups[kindNumber]; g != nil && c.scalar(kindNumber, g).text == rawJSON.text {
		return rawJSON
	}
	var key strings.Builder
	key.WriteString("union")
	for _, kind := range kinds {
		key.WriteString(" " + keyOf(groups[kind]...))
	}
	name := namingOf(origin)
	name.suffixes = wrapperSuffixes
	return c.declare(key.String(), name, origin, func(d *declaration) {
		for _, kind := range kinds {
			if group := groups[kind]; kind == kindObject && c.areDistinct(group) {
				for i, a := range group {
					next := c.object(group[(i+1)%len(group)])
					name := variantName(d, a, c.object(a).feature(next))
					d.variants = append(d.variants,
						c.structure(group[i:i+1], name, a.origin, selection{byMembers: true}))
				}
			} else if group != nil {
				t := c.typeOfKind(kind, group, origin)
				if kind == kindNumber { // In quotes, it would select the string variant.
					t.encode = ""
				}
				d.variants = append(d.variants, t)
			}
		}
	})
}

func (c *converter) merged(origin *node, kind string) {
	if k := origin.first("oneOf", "anyOf"); k != nil {
		origin = k
	}
	c.report(diag.SchemaUnchecked, origin.pos(), "readers cannot distinguish the alternatives "+
		"of type %s, so they are merged into one type", kind)
}
