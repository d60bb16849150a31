package compat

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

const keepKey = "keep the key; or add an exception (breaking.allow) if no consumer needs that order"

// compareReturnedEvents compares events that use the name of a removed event with its last payload.
func (c *comparer) compareReturnedEvents() {
	for _, name := range keys(c.old.Removed, nil) {
		p := c.old.Removed[name]
		writers := lock.Model{
			Types: p.Types, Events: map[string]lock.Event{name: {Fields: p.Fields}},
		}
		_, wasThere := c.old.Events[name]
		_, isThere := c.next.Events[name]
		switch by := c.renamedEvent(name); {
		case wasThere:
		case isThere:
			c.compareWithNewReader(writers, name, name, wire,
				"use a version that this event has never had")
		case by != "":
			c.compareWithNewReader(writers, name, by, NewReaders,
				"remove "+name+" from previous_names")
		}
	}
}

// compareWithNewReader compares the payload of a removed event with that of the event that now
// reads its messages. It reports the differences that break the given readers or expose personal
// data.
func (c *comparer) compareWithNewReader(
	writers lock.Model, name, by string, whom Breaks, help string,
) {
	c.readRemoved(lock.Payload{Fields: writers.Events[name].Fields, Types: writers.Types}, name,
		owner{
			name: by, at: []string{"events", by, "payload"}, help: help,
			reserved: c.next.Events[by].Reserved,
		}, c.next.Events[by].Fields, whom, []string{"events", name})
}

// readRemoved compares the payload of a removed event or job with the fields that now read it. It
// keeps the changes that break whom or expose personal data. was is the path in the old catalogue.
func (c *comparer) readRemoved(
	p lock.Payload, name string, o owner, fields map[string]lock.Field, whom Breaks, was []string,
) {
	for _, change := range c.payloadChanges(p.Types, o, p.Fields, fields) {
		change.Breaks &= whom
		if change.Breaks != 0 || change.Rule == diag.FieldPIIRemoved {
			change.Text += " (compared with the removed " + name + ")"
			change.was = was
			c.changes = append(c.changes, change)
		}
	}
}

// payloadChanges compares two payloads by their content. types are those of the old one.
func (c *comparer) payloadChanges(
	types map[string]lock.Type, o owner, old, next map[string]lock.Field,
) []Change {
	inner := &comparer{
		old: lock.Model{Types: types}, next: c.next, pairs: newTypePairs(), structural: true,
	}
	inner.compareFields(o, old, next)
	return inner.changes
}

// compareSuccessor compares a new version of an event with the previous one, which the same change
// may have removed. The payload is free to differ, but both versions describe the same facts.
func (c *comparer) compareSuccessor(name string, next lock.Event) {
	base, version := splitVersion(name)
	previous := 0
	for _, v := range slices.Concat(c.before[base], c.after[base]) {
		if v < version {
			previous = max(previous, v)
		}
	}
	if previous == 0 {
		return
	}
	before := joinVersion(base, previous)
	versions := &comparer{old: c.next, next: c.next}
	if _, ok := c.next.Events[before]; !ok {
		versions.old = c.old
	}
	old := versions.old.Events[before]
	versions.compareRouting(before, name, old, next)
	versions.reportLostPII(before, owner{name: name, at: []string{"events", name, "payload"}},
		lock.Type{Fields: old.Fields}, lock.Type{Fields: next.Fields}, map[pair]bool{})
	c.changes = append(c.changes, versions.changes...)
}

// compareRouting compares the settings that route, order and identify two versions of an event.
func (c *comparer) compareRouting(before, name string, old, next lock.Event) {
	report := func(rule, key, what, a, b, effect, help string) {
		c.addViolation(rule, Topology, []string{"events", name, key}, name,
			fmt.Sprintf("the %s of %s is %s, and that of %s is %s%s", what, name,
				cmp.Or(b, "not set"), before, cmp.Or(a, "not set"), effect), help)
	}
	const unordered = ": the two versions are not ordered relative to each other"
	if len(old.ID) > 0 && !slices.EqualFunc(old.ID, next.ID, func(a, b string) bool {
		return c.isSameKey(old, next, a, b)
	}) {
		report(diag.EventSameID, "id", "id", derived(old.ID), derived(next.ID),
			": a fact enqueued in both versions would be handled twice",
			"derive it from the same fields; or give the event another name")
	}
	if !c.isSameKey(old, next, old.Key, next.Key) {
		key := next.Key
		if key == old.Key {
			key += " with other values"
		}
		report(diag.KeySame, "key", "key", old.Key, key, unordered, keepKey)
	}
	if old.SharedKey && !next.SharedKey && isOrdered(next) && c.next.Scope != "" {
		report(diag.KeySame, "shared_key", "shared_key", "true", "false", ": "+tenantsUnordered,
			keepKey)
	}
	if old.Topic != next.Topic {
		report(diag.TopicSame, "topic", "topic", old.Topic, next.Topic, unordered,
			"keep the topic; or subscribe consumers to both and add an exception (breaking.allow)")
	}
	if changesOrdering(old, next) {
		report(diag.OrderingSame, "ordering", "ordering", orKey(old.Ordering),
			orKey(next.Ordering), "", "")
	}
	for _, header := range keys(old.Headers, nil) {
		if a, b := old.Headers[header], next.Headers[header]; a != b {
			report(diag.HeadersSame, "headers", "header "+header, a, b, "", "check who reads it")
		}
	}
}

// isSameKey reports whether the dotted paths a and b lead to the same field in two versions of an
// event, and the field's types do not have different formats, such as uuid and integer. Unlike
// isSamePath, it does not guess renames from types, because a wrong guess would go unreported here.
func (c *comparer) isSameKey(old, next lock.Event, a, b string) bool {
	before, after := strings.Split(a, "."), strings.Split(b, ".")
	if a == "" || b == "" || len(before) != len(after) {
		return a == b
	}
	was, is := old.Fields, next.Fields
	var types pair
	for i, name := range before {
		if !slices.Contains(match(was, is, keys(was, nil)), pair{name, after[i]}) {
			return false
		}
		types = pair{was[name].Type, is[after[i]].Type}
		was, is = c.old.Types[types.old].Fields, c.next.Types[types.next].Fields
	}
	x, y := scalars[scalarOf(c.old, types.old)].format, scalars[scalarOf(c.next, types.next)].format
	return x == y || x == "" || y == ""
}

// reportLostPII reports fields, at any depth, that are personal data in the previous version only.
func (c *comparer) reportLostPII(before string, o owner, old, next lock.Type, seen map[pair]bool) {
	descend := func(a, b string) {
		if p := (pair{parseShape(a).core(), parseShape(b).core()}); !seen[p] {
			seen[p] = true
			c.reportLostPII(before, owner{name: p.next, at: []string{"types", p.next, "fields"}},
				c.old.Types[p.old], c.next.Types[p.next], seen)
		}
	}
	if old.Union != nil && next.Union != nil {
		for _, tag := range keys(old.Union.Of, nil) {
			descend(old.Union.Of[tag], next.Union.Of[tag])
		}
	}
	for _, p := range match(old.Fields, next.Fields, next.Reserved) {
		switch a, b := old.Fields[p.old], next.Fields[p.next]; {
		case p.old == "" || p.next == "" || b.PII:
		case a.PII:
			subject := o.name + "." + p.next
			c.addViolation(diag.FieldPIIRemoved, 0, below(o.at, p.next), subject,
				fmt.Sprintf("%s can reach logs, but %s is personal data in %s", subject, p.old,
					before), "add pii: true; or add an exception (breaking.allow)")
		default:
			descend(a.Type, b.Type)
		}
	}
}

// core returns the name of the type inside any lists and maps.
func (s shape) core() string {
	for s.elem != nil {
		s = *s.elem
	}
	return s.name
}
