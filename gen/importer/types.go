package importer

import (
	"slices"

	"github.com/outboxgen/outboxgen/gen/source"
)

// typeOf returns the type that holds all values of a shape.
func (c *converter) typeOf(s shape) typeRef {
	for _, a := range s.alternatives {
		if !c.spend(s.origin, 10+len(a.parts)) {
			return rawJSON
		}
	}
	groups := s.byKind()
	if untyped := groups[""]; untyped != nil {
		if !s.isAnything() {
			c.raw(untyped[0].origin, "the schema has constraints but no type")
		}
		return rawJSON
	}
	nullable := groups[kindNull] != nil
	delete(groups, kindNull)
	t := typeRef{text: "never"}
	if tag := c.tagOf(groups[kindObject]); len(groups) == 1 && tag != "" {
		t = c.tagged(groups[kindObject], tag, s.origin)
	} else if len(groups) > 1 || c.areDistinct(groups[kindObject]) {
		t = c.untagged(groups, s.origin)
	} else {
		for kind, group := range groups {
			t = c.typeOfKind(kind, group, s.origin)
		}
	}
	t.nullable = nullable
	return t
}

// typeOfKind returns one type for alternatives of one JSON type.
func (c *converter) typeOfKind(kind string, group []alternative, origin *node) typeRef {
	if len(group) == 1 {
		origin = group[0].origin
	}
	if t, ok := c.enum(kind, group, origin); ok {
		return t
	}
	isFree := func(a alternative) bool { return len(a.parts) == 0 }
	if len(group) > 1 && !slices.ContainsFunc(group, isFree) {
		c.merged(origin, kind)
	} else if len(group) == 1 && group[0].values != nil {
		c.dropped(group[0], "enum", "const")
	}
	switch kind {
	case kindObject:
		o := c.object(group...)
		if len(o.members) > 0 {
			return c.structure(group, namingOf(origin), origin, selection{})
		}
		t := mapOf(c.element(group, o.rest))
		t.limits = c.sizes(group, "Properties", "items")
		return t
	case kindArray:
		t := listOf(c.element(group, c.items(group)))
		t.limits = c.sizes(group, "Items", "items")
		return t
	}
	t := c.scalar(kind, group)
	if origin.isDefinition() && t.limits != nil {
		return c.namedScalar(keyOf(group...), namingOf(origin), origin, t)
	}
	return t
}

// items returns the shape of the elements of arrays.
func (c *converter) items(group []alternative) shape {
	var options []shape
	for _, a := range group {
		s := anything(a.origin)
		for _, p := range a.parts {
			if items := p.first("prefixItems", "items"); items.is(kindArray) {
				c.raw(items, "the elements of a tuple (%s) have no common type", items.key)
			} else if items != nil {
				s = c.both(items, s, c.expand(items))
			}
		}
		options = append(options, s)
	}
	return c.either(options[0].origin, options...)
}

// maxLevels limits directly nested lists and maps.
const maxLevels = source.MaxDepth / 2

// element returns the type of the elements of a list or map.
func (c *converter) element(container []alternative, s shape) typeRef {
	key := keyOf(container...)
	if !s.isAnything() && (slices.Contains(c.within, key) || len(c.within) == maxLevels) {
		c.raw(s.origin, "lists and maps contain themselves or nest more than %d deep", maxLevels)
		return rawJSON
	}
	c.within = append(c.within, key)
	t := c.typeOf(s)
	c.within = c.within[:len(c.within)-1]
	if t.limits != nil && (t.text[0] == '[' || t.text[0] == '{') {
		for _, a := range s.alternatives {
			c.dropped(a, "minItems", "maxItems", "minProperties", "maxProperties")
		}
	} else if t.limits != nil {
		return c.namedScalar(keyOf(s.alternatives...), namingOf(s.origin), s.origin, t)
	}
	return t
}

// dropped reports some keywords of an alternative as unchecked.
func (c *converter) dropped(a alternative, keywords ...string) {
	for _, p := range a.parts {
		for _, keyword := range keywords {
			if k := p.get(keyword); k != nil {
				c.unchecked(k)
			}
		}
	}
}
