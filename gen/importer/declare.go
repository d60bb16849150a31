package importer

import (
	"cmp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/source"
)

// declaration is a named type of the catalogue.
type declaration struct {
	naming
	name   string // chosen last, when equal types have been shared
	origin *node
	define func(*declaration) // fills in the rest; it runs later, so that types can be recursive
	same   *declaration       // the equal type that replaces it, or nil
	uses   int

	isInSeveralFiles bool // it replaces an equal type of another file

	keys     []source.Pair // of an enum or scalar
	fields   []*field      // of a struct
	variants []typeRef     // of a union
	tag      string        // of a tagged union
	tags     []string      // the tag of each variant
	open     bool
	reserved []string // the names of former fields or enum values
}

// typeRef is a type as a field uses it.
type typeRef struct {
	text     string        // such as [string], with placeholder for the name of named
	named    *declaration  // the type itself, or its innermost elements
	limits   []source.Pair // constraints
	encode   string
	nullable bool
}

const placeholder = "@"

var rawJSON = typeRef{text: "json"}

// String returns the type as the catalogue writes it. Types must have been named.
func (t typeRef) String() string {
	if t.named == nil {
		return t.text
	}
	return strings.Replace(t.text, placeholder, t.named.name, 1)
}

// direct returns the named type, unless t is a list or map of it.
func (t typeRef) direct() *declaration {
	if t.text != placeholder {
		return nil
	}
	return t.named
}

// listOf and mapOf take an element without constraints.
func listOf(element typeRef) typeRef { return element.within("[", "]") }
func mapOf(element typeRef) typeRef  { return element.within("{string: ", "}") }

func (t typeRef) within(start, end string) typeRef {
	if t.nullable {
		end = "?" + end
	}
	return typeRef{text: start + t.text + end, named: t.named, encode: t.encode}
}

// declare returns the named type for a key, adding it if it is new.
func (c *converter) declare(key string, name naming, at *node, define func(*declaration)) typeRef {
	d := c.declared[key]
	if d == nil {
		d = &declaration{naming: name, origin: at, define: define}
		c.declared[key], c.types = d, append(c.types, d)
	}
	return typeRef{text: placeholder, named: d}
}

// namedScalar declares a scalar with its constraints.
func (c *converter) namedScalar(key string, name naming, at *node, t typeRef) typeRef {
	named := c.declare(key, name, at, func(d *declaration) {
		d.keys = append([]source.Pair{pair("type", text(t.text))}, t.limits...)
	})
	named.encode, named.nullable = t.encode, t.nullable
	return named
}

// references returns the types that d uses.
func (d *declaration) references() (all []*typeRef) {
	for _, f := range d.fields {
		all = append(all, &f.typeRef)
	}
	for i := range d.variants {
		all = append(all, &d.variants[i])
	}
	return slices.DeleteFunc(all, func(t *typeRef) bool { return t.named == nil })
}

// breakCycles turns fields into raw JSON if their type requires itself, and so has no finite value.
func (c *converter) breakCycles() {
	finite := map[*declaration]bool{nil: true}
	isFinite := func(t typeRef) bool { return t.nullable || finite[t.direct()] }
	isEndless := func(f *field) bool { return f.required && !isFinite(f.typeRef) }
	order := slices.Clone(c.types)
	for changed := true; changed; slices.Reverse(order) {
		changed = false
		for _, d := range order {
			if !finite[d] && !slices.ContainsFunc(d.fields, isEndless) &&
				(d.variants == nil || slices.ContainsFunc(d.variants, isFinite)) {
				finite[d], changed = true, true
			}
		}
	}
	for _, d := range c.types {
		for _, f := range d.fields {
			if isEndless(f) {
				c.raw(f.at, "%q leads to a cycle of required members", f.jsonName)
				f.typeRef = rawJSON
			}
		}
	}
}

// nameTypes names the types that are not written inside their event. Types that have a name in
// their document choose first.
func (c *converter) nameTypes() {
	inlined, namesakes := map[*declaration]bool{}, map[string]int{}
	for _, e := range c.events {
		inlined[e.ownStruct()] = true
	}
	c.types = slices.DeleteFunc(c.types, func(d *declaration) bool { return inlined[d] })
	for _, d := range c.types {
		if namesakes[d.own]++; c.names.used[d.candidates[0]] { // by generated code
			d.candidates = slices.Insert(d.candidates, 1, d.candidates[0]+"Data")
		}
	}
	slices.SortStableFunc(c.types, byInline)
	for _, d := range c.types {
		if d.isShared && d.isInline && namesakes[d.own] == 1 {
			d.candidates = slices.Insert(d.candidates, 0, d.own)
		}
		d.name = c.freeName(d)
	}
	slices.SortFunc(c.types, func(a, b *declaration) int { return cmp.Compare(a.name, b.name) })
}

// byInline orders the types that have a name in their document before the others.
func byInline(a, b *declaration) int {
	switch {
	case a.isInline == b.isInline:
		return 0
	case a.isInline:
		return 1
	}
	return -1
}

// freeName claims the first free candidate, or else the first with a number.
func (c *converter) freeName(d *declaration) string {
	base := d.candidates[0]
	if versionSuffix.MatchString(base) { // A number would read as part of the version.
		base += "Data"
	}
	for i := 0; ; i++ {
		var name string
		if i < len(d.candidates) {
			name = d.candidates[i]
		} else {
			name = c.names.next(base, "")
		}
		all := []string{name}
		for _, suffix := range d.suffixes {
			all = append(all, name+suffix)
		}
		if d.open && d.variants != nil {
			all = append(all, "Unknown"+name)
		}
		if c.names.take(all...) {
			return name
		}
	}
}
