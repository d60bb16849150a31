package compat

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// compareMethods reports the loss of Go names that only some events and types have, such as the
// Validate method. It runs after the other comparisons and skips declarations that already have an
// error, so that one edit needs only one exception.
func (c *comparer) compareMethods() {
	reported := map[[2]string]bool{}
	for _, change := range c.changes {
		if change.Breaking() && !change.reserved && len(change.at) >= 2 {
			reported[[2]string(change.at)] = true
		}
	}
	check := func(section, name, goName string, had, has bool) {
		if had && !has && !reported[[2]string{section, name}] {
			c.reportLostName([]string{section, name}, name, goName)
			if c.isExternal(name) || c.onlyExternalUse(name) {
				// The name is lost because the reader accepts more, which only merits a warning for
				// a payload that another system writes.
				c.last().Severity, c.last().Help = diag.Warning, updateHandlers
			}
		}
	}
	for name, old := range c.old.Events {
		if next, ok := c.next.Events[name]; ok {
			check("events", name, old.GoName+".Validate", hasConstraints(old.Fields),
				hasConstraints(next.Fields))
			check("events", name, old.GoName+".OutboxHeaders", len(old.Headers) > 0,
				len(next.Headers) > 0)
		}
	}
	for _, former := range keys(c.old.Types, nil) {
		old, name := c.old.Types[former], cmp.Or(c.renamed[former], former)
		if next, ok := c.next.Types[name]; ok {
			check("types", name, old.GoName+".Validate",
				old.Constraints != nil || hasConstraints(old.Fields),
				next.Constraints != nil || hasConstraints(next.Fields))
			check("types", name, "Unknown"+old.GoName, old.Open && old.Union != nil, next.Open)
			check("types", name, old.GoName+".OpenEnum", old.Open && old.Union == nil, next.Open)
		}
	}
}

func hasConstraints(fields map[string]lock.Field) bool {
	for _, f := range fields {
		if f.Constraints != nil {
			return true
		}
	}
	return false
}

// compareEmits compares the events and jobs that a consumer may enqueue. Removing one breaks code,
// because each has an Enqueue method on the consumer's transaction type.
func (c *comparer) compareEmits(name string, old, next lock.Consumer) {
	at, start := []string{"consumers", name, "emits"}, len(c.changes)
	for i, event := range c.byNewName(old.Emits) {
		_, exists := c.next.Events[event] // compareEvents reports removed events.
		e := c.old.Events[old.Emits[i]]
		isDeprecated := e.Deprecated != "" || c.next.Events[event].Deprecated != ""
		if exists && !isDeprecated && !slices.Contains(next.Emits, event) {
			c.addViolation(diag.GoNameNoDelete, Source, at, name,
				fmt.Sprintf("%s no longer emits %s, so %sTx loses Enqueue%s", name, event,
					next.GoName, e.GoName),
				"deprecate the event, which you can do in this change; or remove the calls and "+
					"add an exception (breaking.allow)")
		}
	}
	hasVersions := func(events []string) bool { return len(names(events)) < len(events) }
	switch {
	case len(c.changes) > start, slices.Equal(old.Emits, next.Emits):
	case hasVersions(old.Emits) && !hasVersions(next.Emits):
		c.addViolation(diag.GoNameNoDelete, Source, at, name,
			fmt.Sprintf("%s emits one version of each event, so %sTx loses EnqueueVersions", name,
				next.GoName), "call the Enqueue method of the remaining version")
		// Only warn, because calls of EnqueueVersions pass the version that is deprecated or
		// removed.
		c.last().Severity = diag.Warning
	case slices.Equal(old.Enqueues, next.Enqueues): // otherwise the jobs' change quotes the events
		c.addCompatible(at, name,
			fmt.Sprintf("emits of %s is %s", name, was(emitsOf(old), emitsOf(next))))
	}

	if !slices.Equal(old.Enqueues, next.Enqueues) {
		d := declaration{c, "consumers", name}
		d.check("emits", emitsOf(old), emitsOf(next),
			d.losesEmitted(old.Enqueues, next.Enqueues), lostEnqueue)
	}
}

// emitsOf lists the events and jobs that a consumer may enqueue.
func emitsOf(c lock.Consumer) string { return list(slices.Concat(c.Emits, c.Enqueues)) }
