package compat

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// compareImports compares the imported services. Each import has its own Go package, so renaming an
// import breaks code.
func (c *comparer) compareImports() {
	old, next := c.old.Imports, c.next.Imports
	for _, name := range keys(old, next) {
		_, before := old[name]
		_, now := next[name]
		at, service := []string{"imports", name}, next[name].Service
		switch {
		case before && now && old[name] != next[name] && c.acceptsFormerService(name):
			c.addCompatible(at, name, fmt.Sprintf("import %s refers to %s", name,
				was(old[name].Service, service)))
		case before && now && old[name] != next[name]:
			c.addViolation(diag.ServiceSame, Topology, at, name,
				fmt.Sprintf("import %s refers to %s: consumers will park messages from the old "+
					"service", name,
					was(old[name].Service, service)),
				fmt.Sprintf("list both %s and %s under the sources of its consumers",
					old[name].Service, service))
		case before && now:
		case before && importOf(old[name].Service, next, old) != "":
			to := importOf(old[name].Service, next, old)
			c.addViolation(diag.PackageSamePath, Source, []string{"imports", to}, to,
				fmt.Sprintf("import %s and its package are renamed to %s: code that imports it "+
					"will not compile", name, to), "change that code in the same release")
			c.last().was = at
		case before:
			c.addCompatible(at, name,
				fmt.Sprintf("removes import %s of %s", name, old[name].Service))
		case importOf(service, old, next) == "":
			c.addCompatible(at, name, fmt.Sprintf("import %s refers to %s", name, service))
		}
	}
}

// importOf returns the name under which among imports a service, or "". It skips the names that are
// also in others.
func importOf(service string, among, others map[string]lock.Import) string {
	for _, name := range keys(among, nil) {
		if _, ok := others[name]; !ok && among[name].Service == service {
			return name
		}
	}
	return ""
}

// byNewName returns the names that the new catalogue has for events of the old one. It follows
// renamed events and renamed imports.
func (c *comparer) byNewName(events []string) []string {
	events = slices.Clone(events)
	for i, event := range events {
		name, rest, isForeign := strings.Cut(event, ":")
		if _, ok := c.next.Events[event]; !isForeign && !ok {
			events[i] = cmp.Or(c.renamedEvent(event), event)
		}
		if _, ok := c.next.Imports[name]; !isForeign || ok {
			continue
		}
		if to := importOf(c.old.Imports[name].Service, c.next.Imports, nil); to != "" {
			events[i] = to + ":" + rest
		}
	}
	return events
}
