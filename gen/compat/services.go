package compat

import (
	"cmp"
	"slices"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// Consumer identifies a consumer among several services.
type Consumer struct {
	Service string `json:"service"`
	Name    string `json:"consumer"`
}

// String returns a name such as "invoices of shop/billing".
func (c Consumer) String() string { return c.Name + " of " + c.Service }

// NameConsumers sets the Consumers of each change from old to next. others has the consumers in
// other services, by the old model's event names.
//
// Such consumers make two compatible changes matter: removing a deprecated event becomes breaking,
// and adding a version becomes a warning. Call NameConsumers before Accept, so that exceptions
// apply to both.
func NameConsumers(changes []Change, old, next lock.Model, others map[string][]Consumer) {
	c := &comparer{old: old, next: next, before: versions(old), reached: reach(old)}
	for from, to := range c.renames() { // The changes of a renamed type are under its new name.
		c.reached[to] = append(c.reached[to], c.reached[from]...)
	}
	own := map[string][]Consumer{}
	for name, consumer := range old.Consumers {
		for _, event := range handled(consumer) {
			own[event] = append(own[event], Consumer{old.Service, name})
		}
	}
	for i := range changes {
		change := &changes[i]
		var all []Consumer
		for _, event := range c.eventsChangedBy(*change) {
			all = append(append(all, own[event]...), others[event]...)
			if len(others[event]) > 0 && change.Rule == "" {
				c.raise(change)
			}
		}
		slices.SortFunc(all, func(a, b Consumer) int {
			return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Name, b.Name))
		})
		change.Consumers = slices.Compact(all)
	}
	sortChanges(changes)
}

// eventsChangedBy returns the old model's events whose consumers can notice a change.
func (c *comparer) eventsChangedBy(change Change) []string {
	path := change.at
	if len(change.was) > 0 {
		path = change.was
	}
	switch {
	case slices.Equal(path, []string{"service"}):
		return slices.DeleteFunc(keys(c.old.Events, nil), c.isExternal)
	case len(path) < 2, change.Rule == diag.SchemaRegisterFirst:
		return nil
	case path[0] == "types":
		return c.reached[path[1]]
	case path[0] != "events", len(path) > 2 && (path[2] == "retry" || path[2] == "reconcile"):
		return nil
	}
	for _, name := range []string{change.Subject, c.formerEvent(path[1])} {
		if _, ok := c.old.Events[name]; ok {
			return []string{name}
		}
	}
	// A new version reaches the consumers of the earlier versions.
	var events []string
	base, _ := splitVersion(path[1])
	for _, version := range c.before[base] {
		events = append(events, joinVersion(base, version))
	}
	return events
}

// raise makes the removal of an event breaking, and the addition of a version a warning. It is
// called for compatible changes to an event that another service handles.
func (c *comparer) raise(change *Change) {
	_, wasThere := c.old.Events[c.formerEvent(change.Subject)]
	_, isThere := c.next.Events[change.Subject]
	switch {
	case wasThere && !isThere:
		change.Rule, change.Severity, change.Breaks = diag.EventNoDelete, diag.Error, Topology
		change.Text += "; another service still handles it"
		change.Help = "keep the event until no service handles it"
	case isThere && !wasThere && len(change.at) == 2:
		// This cannot be an error, because a service can import a version only once it exists.
		change.Rule, change.Severity, change.Breaks = diag.ReadersFirst, diag.Warning, Topology
		change.Help = "keep enqueueing the earlier version until every consumer handles this one"
	}
}

// affected lists the change's consumers.
func (c Change) affected() string {
	var names []string
	for _, consumer := range c.Consumers {
		names = append(names, consumer.String())
	}
	return list(names)
}

// ComparePayloads compares the payloads of two events in unrelated models, as if the second event
// were the next release of the first. Named types are compared by their content.
func ComparePayloads(old lock.Model, oldEvent string, next lock.Model, nextEvent string) []Change {
	c := &comparer{next: next}
	o := owner{name: nextEvent, at: []string{"events", nextEvent, "payload"}}
	return c.payloadChanges(old.Types, o, old.Events[oldEvent].Fields,
		next.Events[nextEvent].Fields)
}
