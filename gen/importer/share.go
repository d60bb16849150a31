package importer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/source"
)

// shareTypes keeps one of each set of types that have the same name and content, and counts the
// uses of those that remain. Generators repeat a definition in every file or member that needs it.
func (c *converter) shareTypes() {
	classes, first := c.equalTypes(), map[int]*declaration{}
	for _, d := range slices.SortedStableFunc(slices.Values(c.types), byInline) {
		if d.same = first[classes[d]]; d.same == nil {
			first[classes[d]] = d
			continue
		}
		if d.same.candidates[0] != d.candidates[0] {
			d.same.isShared = true
		}
		if d.record == "" && d.same.origin.doc != d.origin.doc {
			d.same.isInSeveralFiles = true
		}
	}
	c.types = slices.DeleteFunc(c.types, func(d *declaration) bool { return d.same != nil })
	use := func(t *typeRef) {
		if t.named != nil {
			t.named = cmp.Or(t.named.same, t.named)
			t.named.uses++
		}
	}
	for _, e := range c.events {
		use(&e.payload)
		if e.old != nil && e.old.hasNamedPayload {
			use(&e.payload) // An update needs a named type to pair with the existing one.
		}
	}
	for _, d := range c.types {
		for _, t := range d.references() {
			use(t)
		}
	}
}

// equalTypes gives equal types the same number. It starts from the types' own content, and splits
// classes whose members use different types until none is left, so recursive types can be equal.
func (c *converter) equalTypes() map[*declaration]int {
	classes, sizes := map[*declaration]int{}, map[int]int{}
	split := func(describe func(*declaration) string) (changed bool) {
		type class struct {
			former      int
			description string
		}
		numbers, next, nextSizes := map[class]int{}, map[*declaration]int{}, map[int]int{}
		for _, d := range c.types {
			key := class{former: classes[d]}
			if sizes[key.former] != 1 {
				key.description = describe(d)
			}
			next[d] = cmp.Or(numbers[key], len(numbers)+1)
			numbers[key] = next[d]
			nextSizes[next[d]]++
		}
		changed = len(nextSizes) != len(sizes)
		classes, sizes = next, nextSizes
		return changed
	}
	split(func(d *declaration) string { return d.own + " " + d.role })
	split((*declaration).content)
	used := func(d *declaration) string {
		var numbers []int
		for _, t := range d.references() {
			numbers = append(numbers, classes[t.named])
		}
		return fmt.Sprint(numbers)
	}
	for rounds := 0; split(used); rounds++ {
		if rounds == maxNesting { // Each round is linear, so give up and share nothing.
			split(func(d *declaration) string { return fmt.Sprintf("%p", d) })
		}
	}
	return classes
}

// content describes a type, without its documentation or the named types that it uses.
func (d *declaration) content() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%q %q %t", d.tag, d.tags, d.open)
	describe(&b, mapping(d.keys...))
	for _, t := range d.variants {
		describe(&b, typed(t.text, t.keys()))
	}
	for _, f := range d.fields {
		fmt.Fprintf(&b, "%q %q %t %t %t", f.jsonName, f.text, f.required, f.nullable, f.isPII())
		describe(&b, list(mapping(f.keys()...), f.fixed, f.fallback))
	}
	return b.String()
}

func describe(b *strings.Builder, n *source.Node) {
	if n == nil {
		b.WriteString("()")
		return
	}
	fmt.Fprintf(b, "(%v%q", n.Reading, n.Text)
	for _, item := range n.Items {
		describe(b, item)
	}
	for _, p := range n.Pairs {
		describe(b, p.Key)
		describe(b, p.Value)
	}
	b.WriteByte(')')
}
