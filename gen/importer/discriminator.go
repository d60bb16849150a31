package importer

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

// discriminatorOf returns the member that selects a variant of a schema, or "". In AsyncAPI and
// OpenAPI 2, the keyword is only that name.
func discriminatorOf(n *node) string {
	if k := n.get("discriminator"); k.is(kindString) {
		return k.text
	}
	return n.get("discriminator").str("propertyName")
}

// discriminated returns the variants of a schema with a discriminator, each of which requires its
// own value of the tag. Without oneOf or anyOf, the variants are the schemas that extend it.
func (c *converter) discriminated(n *node) shape {
	mapped, targets := map[*node][]string{}, []*node{}
	for _, entry := range n.get("discriminator").get("mapping").all() {
		if target := c.mappingTarget(n, entry); target != nil {
			mapped[target], targets = append(mapped[target], entry.key), append(targets, target)
		}
	}
	options := n.first("oneOf", "anyOf").all()
	if options == nil {
		options = append(targets, c.subtypes(n)...)
	}
	var variants []shape
	seen := map[*node]bool{}
	for _, option := range options {
		target := option
		if ref := option.get("$ref"); ref != nil {
			resolved, _ := c.resolve(ref) // expand reports the error.
			target = cmp.Or(resolved, option)
		}
		if seen[target] {
			continue
		}
		seen[target] = true
		s := c.base(n)
		if target != n {
			s = c.expand(option)
		}
		variants = append(variants, c.withTag(s, discriminatorOf(n), target, mapped[target]))
	}
	if variants == nil {
		c.unchecked(n.get("discriminator"))
		return c.base(n)
	}
	s := c.either(n, variants...)
	return c.both(n, shape{s.alternatives, n}, c.base(n))
}

// mappingTarget resolves an entry of a mapping, which is a reference or a definition's name.
func (c *converter) mappingTarget(n, entry *node) *node {
	root := n.doc.root
	named := cmp.Or(root.get("components").get("schemas").get(entry.text),
		root.first("$defs", "definitions").get(entry.text))
	if named != nil {
		return named
	}
	target, err := c.resolve(entry)
	if err != nil {
		c.assumed(entry, "cannot resolve %q: %v; the value %q is left out", entry.text, err,
			entry.key)
	}
	return target
}

// subtypes returns the definitions beside n that extend it with allOf, directly or indirectly.
func (c *converter) subtypes(n *node) []*node {
	if n.parent == nil || !n.isDefinition() || !c.spend(n, 10*len(n.parent.children)) {
		return nil
	}
	children := map[*node][]*node{}
	for _, definition := range n.parent.children {
		for _, item := range definition.get("allOf").all() {
			if ref := item.get("$ref"); ref != nil && c.spend(ref, 10) {
				parent, _ := c.resolve(ref) // expand reports the error.
				children[parent] = append(children[parent], definition)
			}
		}
	}
	all := []*node{n}
	for i := 0; i < len(all); i++ {
		all = append(all, children[all[i]]...)
		delete(children, all[i])
	}
	return all[1:]
}

// extends reports whether a reference makes its definition a variant of the target, rather than
// standing for any of the target's variants.
func (c *converter) extends(ref, target *node) bool {
	list := ref.parent.parent
	if discriminatorOf(target) == "" || list == nil || list.key != "allOf" {
		return false
	}
	hasMembers := func(n *node) bool { return n.get("properties") != nil }
	options := target.first("oneOf", "anyOf").all()
	if options == nil {
		return list.parent.isDefinition() || hasMembers(list.parent) ||
			slices.ContainsFunc(list.children, hasMembers)
	}
	return c.spend(ref, 10*len(options)) &&
		slices.ContainsFunc(options, func(option *node) bool {
			return c.dereference(option) == list.parent
		})
}

// withTag requires the tag in the objects of a variant, with one alternative for each value.
func (c *converter) withTag(s shape, tag string, target *node, mapped []string) shape {
	tagged := shape{origin: s.origin}
	for _, a := range s.alternatives {
		var values []string
		if a.kind == kindObject || a.kind == "" && !a.isAnything() {
			values = c.tagValues(a, tag, target, mapped)
		}
		if values == nil {
			tagged.alternatives = append(tagged.alternatives, a)
		}
		for _, v := range values {
			data, _ := json.Marshal(map[string]any{
				"type": kindObject, "required": []string{tag},
				"properties": map[string]any{tag: map[string]string{"const": v}},
			})
			for _, b := range c.expand(c.graft(target, data)).alternatives {
				variant, _ := intersect(a, b)
				variant.origin = a.origin
				if target.isDefinition() && len(s.alternatives) == 1 {
					variant.origin = target
				}
				tagged.alternatives = append(tagged.alternatives, variant)
			}
		}
	}
	return tagged
}

// tagValues returns the values of a variant's tag: those that the mapping gives it, or else its
// name, as far as its own schema allows them.
func (c *converter) tagValues(a alternative, tag string, target *node, mapped []string) []string {
	own := anything(target)
	for _, p := range a.parts {
		if n := p.get("properties").get(tag); n != nil {
			own = c.both(n, own, c.expand(n))
		}
	}
	var allowed []string
	for _, b := range own.byKind()[kindString] {
		allowed = append(allowed, b.values...)
	}
	if mapped == nil && target.parent != nil && target.isDefinition() {
		mapped = []string{target.key}
	}
	switch {
	case allowed != nil && c.spend(target, len(allowed)*(1+len(mapped))):
		isOther := func(v string) bool {
			return !slices.Contains(mapped, v) &&
				(len(mapped) != 1 || !strings.EqualFold(snake(mapped[0]), snake(v)))
		}
		if values := slices.DeleteFunc(slices.Clone(allowed), isOther); len(values) > 0 {
			return values
		}
		return allowed
	case mapped == nil, own.byKind()[kindString] == nil && own.byKind()[""] == nil:
		c.assumed(target, "the discriminator %q has no string value for this variant, so readers "+
			"select it by its members", tag)
		return nil
	}
	return mapped
}
