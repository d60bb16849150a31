package importer

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// shape is the set of values that match any of its alternatives. Members and elements are expanded
// only when they are needed, so recursive schemas have finite shapes.
type shape struct {
	alternatives []alternative
	origin       *node // the schema that names and documents a union
}

// alternative is the set of values of one JSON type that match all its parts.
type alternative struct {
	kind   string // "" for any
	parts  []part
	values []string // the only ones allowed, or nil
	origin *node    // the schema that names and documents its type
}

// kinds are the JSON types that a union distinguishes.
var kinds = []string{kindString, kindNumber, kindBoolean, kindArray, kindObject}

func anything(origin *node) shape { return shape{[]alternative{{origin: origin}}, origin} }

func (a alternative) isAnything() bool { return a.kind == "" && len(a.parts) == 0 }

func (s shape) isAnything() bool {
	return slices.ContainsFunc(s.alternatives, alternative.isAnything)
}

// keyOf identifies a set of alternatives.
func keyOf(alternatives ...alternative) string {
	keys := make([]string, len(alternatives))
	for i, a := range alternatives {
		ids := []string{a.kind}
		for _, p := range a.parts {
			ids = append(ids, strconv.Itoa(int(p.id)))
		}
		slices.Sort(ids)
		keys[i] = strings.Join(ids, "&")
	}
	slices.Sort(keys)
	return strings.Join(keys, "|")
}

// expand returns the shape of a schema.
func (c *converter) expand(n *node) shape {
	if discriminatorOf(n) != "" {
		return c.memoised(c.shapes, n, c.discriminated)
	}
	return c.memoised(c.shapes, n, c.combine)
}

// base returns the shape that all variants of a schema with a discriminator have.
func (c *converter) base(n *node) shape { return c.memoised(c.baseShapes, n, c.combine) }

func (c *converter) memoised(shapes map[*node]*shape, n *node, compute func(*node) shape) shape {
	known, seen := shapes[n]
	switch {
	case known != nil:
		return *known
	case seen:
		c.raw(n, "the schema is part of a cycle of references that never reaches a type")
	case c.depth > maxNesting:
		c.raw(n, "references are nested more than %d levels deep", maxNesting)
	case n.is(kindBoolean) && !n.isTrue():
		return shape{origin: n}
	case n.isTrue() || !c.spend(n, 1):
	case n.kind != kindObject:
		c.raw(n, "a schema must be an object or a boolean")
	default:
		shapes[n] = nil
		c.depth++
		s := compute(n)
		if isNullable(n) || slices.ContainsFunc(n.get("allOf").all(), isNullable) {
			s = c.either(n, s, shape{[]alternative{{kind: kindNull, origin: n}}, n})
		}
		c.depth--
		shapes[n] = &s
		return s
	}
	return anything(n)
}

// isNullable reports whether a schema allows null in the way of OpenAPI 3.0.
func isNullable(n *node) bool { return n.first("nullable", "x-nullable").isTrue() }

// combine applies a schema's reference, combinators and own keywords.
func (c *converter) combine(n *node) shape {
	s := anything(n)
	if ref := n.first("$dynamicRef", "$recursiveRef"); ref != nil {
		c.raw(ref, "%q has no fixed type", ref.key)
	}
	if ref := n.get("$ref"); ref != nil {
		if target, err := c.resolve(ref); err != nil {
			c.raw(ref, "cannot resolve %q: %v", ref.text, err)
		} else if c.extends(ref, target) {
			s = c.base(target)
		} else {
			s = c.expand(target)
		}
		if n.doc.ignoresRefSiblings() {
			return s
		}
	}
	limits := c.compile(n)
	if limits == nil {
		return anything(n)
	}
	for _, item := range n.get("allOf").all() {
		s = c.both(n, s, c.expand(item))
	}
	s = c.both(n, s, c.ownShape(part{n, limits}))
	for _, keyword := range []string{"oneOf", "anyOf"} {
		if discriminatorOf(n) != "" && n.get(keyword) == n.first("oneOf", "anyOf") {
			continue // See discriminated.
		}
		var options []shape
		for _, item := range n.get(keyword).all() {
			options = append(options, c.expand(item))
		}
		if options != nil {
			s = c.both(n, s, c.either(n, options...))
		}
	}
	return s
}

// either returns the union of shapes. It keeps the origin of a shape that only gains null.
func (c *converter) either(at *node, options ...shape) shape {
	if len(options) == 1 {
		return options[0]
	}
	s, seen := shape{origin: at}, map[string]bool{}
	var origins []*node
	for _, option := range options {
		for _, a := range option.alternatives {
			if !c.spend(at, 5+len(a.parts)) {
				return anything(at)
			}
			if key := keyOf(a); !seen[key] {
				seen[key], s.alternatives = true, append(s.alternatives, a)
				if a.kind != kindNull {
					origins = append(origins, option.origin)
				}
			}
		}
	}
	if origins = slices.Compact(origins); len(origins) == 1 {
		s.origin = origins[0]
	}
	return s
}

// both returns the intersection of two shapes.
func (c *converter) both(at *node, x, y shape) shape {
	switch m, n := len(x.alternatives), len(y.alternatives); {
	case y.isAnything():
		return x
	case x.isAnything():
		return y
	case m > 1 && n > 1 && m*n > maxAlternatives:
		c.raw(y.origin, "the schema combines to more than %d alternatives", maxAlternatives)
		return x
	}
	s := shape{origin: at}
	for _, a := range x.alternatives {
		for _, b := range y.alternatives {
			if !c.spend(at, (2+len(a.parts))*(2+len(b.parts))+len(a.values)+len(b.values)) {
				return x
			}
			merged, ok := intersect(a, b)
			switch { // Variants keep their names, and so does a type that is not narrowed.
			case len(merged.parts) == len(a.parts), x.isChoice():
				merged.origin = a.origin
			case len(merged.parts) == len(b.parts), y.isChoice():
				merged.origin = b.origin
			default:
				merged.origin = at
			}
			if ok {
				s.alternatives = append(s.alternatives, merged)
			}
		}
	}
	return s
}

// isChoice reports whether s has several alternatives other than null.
func (s shape) isChoice() bool {
	all := s.alternatives
	return len(all) > 2 || len(all) == 2 && all[0].kind != kindNull && all[1].kind != kindNull
}

func intersect(a, b alternative) (alternative, bool) {
	kind, ok := commonKind(a.kind, b.kind)
	merged := alternative{kind: kind, parts: slices.Clip(a.parts), values: a.values}
	for _, p := range b.parts {
		if !slices.Contains(a.parts, p) {
			merged.parts = append(merged.parts, p)
		}
	}
	if a.values == nil {
		merged.values = b.values
	} else if b.values != nil {
		inB := setOf(b.values)
		isMissing := func(v string) bool { return !inB[v] }
		merged.values = slices.DeleteFunc(slices.Clone(a.values), isMissing)
		ok = ok && len(merged.values) > 0
	}
	return merged, ok
}

func commonKind(a, b string) (string, bool) {
	if min(a, b) == kindInteger && max(a, b) == kindNumber {
		return kindInteger, true
	}
	return cmp.Or(a, b), a == b || a == "" || b == ""
}

func setOf(items []string) map[string]bool {
	set := make(map[string]bool, len(items))
	for _, item := range items {
		set[item] = true
	}
	return set
}

// byKind groups the alternatives by JSON type, counting integers as numbers. A schema without a
// type is taken to be an object or array if it has their keywords.
func (s shape) byKind() map[string][]alternative {
	groups := map[string][]alternative{}
	for _, a := range s.alternatives {
		for _, kind := range []string{kindObject, kindArray} {
			describes := func(p part) bool { return p.describes(kind) }
			if a.kind == "" && slices.ContainsFunc(a.parts, describes) {
				a.kind = kind
			}
		}
		kind := strings.Replace(a.kind, kindInteger, kindNumber, 1)
		groups[kind] = append(groups[kind], a)
	}
	return groups
}
