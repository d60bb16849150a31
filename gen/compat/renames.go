package compat

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/lock"
)

// renames returns the new names of types by their old names. A type is renamed if previous_names
// says so, or if exactly one removed type and one added type have its content.
func (c *comparer) renames() map[string]string {
	renamed := map[string]string{}
	for name, t := range c.next.Types {
		for _, former := range t.PreviousNames {
			if _, was := c.old.Types[former]; was {
				renamed[former] = name
			}
		}
	}
	added := map[string][]string{} // by content
	for _, name := range without(keys(c.next.Types, nil), keys(c.old.Types, nil)) {
		what := content(name, c.next.Types[name], nil)
		added[what] = append(added[what], name)
	}
	pending := without(keys(c.old.Types, nil), keys(c.next.Types, nil))
	users := map[string][]string{}
	for _, name := range pending {
		for _, used := range c.old.Types[name].Uses() {
			users[used] = append(users[used], name)
		}
	}
	// Finding a rename changes the content of the types that use the renamed type, so the next
	// round tries those types again.
	for len(pending) > 0 {
		gone := map[string][]string{}
		for name := range setOf(slices.Values(pending)) {
			what := content(name, c.old.Types[name], renamed)
			gone[what] = append(gone[what], name)
		}
		pending = nil
		for what, names := range gone {
			if len(names) == 1 && len(added[what]) == 1 && renamed[names[0]] == "" {
				renamed[names[0]] = added[what][0]
				pending = append(pending, users[names[0]]...)
			}
		}
	}
	return renamed
}

// content returns a text that is equal for types with the same definition, ignoring Go names,
// previous names, pii and deprecation. References to other types use their new names in renamed.
func content(name string, t lock.Type, renamed map[string]string) string {
	var b strings.Builder
	now := func(types string) string {
		return typeName.ReplaceAllStringFunc(types, func(s string) string {
			if s == name {
				return "itself"
			}
			return cmp.Or(renamed[s], s)
		})
	}
	rest := t
	if t.Union != nil {
		of := maps.Clone(t.Union.Of)
		for value, name := range of {
			of[value] = now(name)
		}
		rest.Union = &lock.Union{Tag: t.Union.Tag, Of: of}
	}
	rest.GoName, rest.Fields, rest.Values = "", nil, nil
	rest.Deprecated, rest.PreviousNames = "", nil
	fmt.Fprintf(&b, "%q %q", attributes(rest), slices.Sorted(maps.Keys(t.Values)))
	for _, name := range slices.Sorted(maps.Keys(t.Fields)) {
		f := t.Fields[name]
		f.GoName, f.PII, f.Deprecated, f.PreviousNames = "", false, "", nil
		f.Type = now(f.Type)
		fmt.Fprintf(&b, " %q %q", name, attributes(f))
	}
	return b.String()
}
