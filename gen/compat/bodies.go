package compat

import (
	"fmt"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// body is the arguments or result of a job, or the request or response of an endpoint.
type body struct {
	section, owner, role string
	fields               map[string]lock.Field
}

// bodies returns the bodies of a model by their subjects, such as payment.capture@1.args.
func bodies(m lock.Model) map[string]body {
	all := map[string]body{}
	add := func(b body) { all[b.owner+"."+b.role] = b }
	for name, j := range m.Jobs {
		add(body{"jobs", name, "args", j.Args})
		if len(j.Result) > 0 {
			add(body{"jobs", name, "result", j.Result})
		}
	}
	for name, e := range m.Endpoints {
		if e.Route != "" || len(e.Request) > 0 {
			add(body{"endpoints", name, "request", e.Request})
		}
		if e.Route != "" || len(e.Response) > 0 {
			add(body{"endpoints", name, "response", e.Response})
		}
	}
	return all
}

// bodyTerms reword the messages of compareFields, which speak of events, for each role of a body.
var bodyTerms = map[string]*strings.Replacer{
	"args":     terms("stored jobs", "workers"),
	"result":   terms("stored results", "readers"),
	"request":  terms("existing clients' requests", "servers"),
	"response": terms("stored responses", "clients"),
}

func terms(data, readers string) *strings.Replacer {
	return strings.NewReplacer("stored events", data, " readers ", " "+readers+" ",
		"its events", "its JSON")
}

func (b body) help() string {
	if b.section == "jobs" {
		return "add a new version of " + b.owner + ", and change that"
	}
	return "add a new endpoint beside " + b.owner
}

// compareBodies compares the fields of each body with those in the old model. If a removed job
// returns, its arguments are compared with those that the lock remembers.
func (c *comparer) compareBodies() {
	for _, name := range keys(c.nextBodies, nil) {
		b, start := c.nextBodies[name], len(c.changes)
		o := owner{name: name, at: []string{b.section, b.owner, b.role}, help: b.help()}
		if old, ok := c.oldBodies[name]; ok {
			c.compareFields(o, old.fields, b.fields)
			if b.role == "request" {
				serversFirst(c.changes[start:])
			}
			if hasConstraints(old.fields) && !hasConstraints(b.fields) &&
				!slices.ContainsFunc(c.changes[start:], Change.Breaking) {
				c.reportLostName(o.at, name, "the Validate method of "+name)
			}
		} else if p, ok := c.old.Removed[name]; ok {
			c.readRemoved(p, name, o, b.fields, wire, nowhere)
		}
		for i := range c.changes[start:] {
			change := &c.changes[start+i]
			change.Text = bodyTerms[b.role].Replace(change.Text)
			if change.Rule == diag.FieldNoDeleteOptional { // Bodies have no reserved list.
				change.Help = "deprecate a field before removing it, and never reuse its name"
			}
		}
	}
}

// serversFirst downgrades changes that only make a request accept more. No existing client sends
// the new values, and requests are not stored.
func serversFirst(changes []Change) {
	for i := range changes {
		if change := &changes[i]; change.Breaks == OldReaders {
			change.Severity = diag.Warning
			change.Help = "deploy all servers before any client relies on it"
		}
	}
}

func (c *comparer) reportLostName(at []string, subject, what string) {
	c.addViolation(diag.GoNameNoDelete, Source, at, subject, what+" is no longer generated",
		"remove its uses and add an exception (breaking.allow)")
}

// declaration reports changes to the settings of one queue, job, endpoint or consumer.
type declaration struct {
	c             *comparer
	section, name string
}

// at returns the path in the catalogue to one of the declaration's keys, such as on_dead.emits.
func (d declaration) at(key string) []string {
	return below([]string{d.section, d.name}, strings.Split(key, ".")...)
}

// compareSafe reports a setting that may change freely, if it has changed.
func (d declaration) compareSafe(key, old, next string) {
	if old != next {
		d.c.addCompatible(d.at(key), d.name,
			fmt.Sprintf("%s of %s is %s", key, d.name, was(old, next)))
	}
}

// harm is the consequence of changing a setting.
type harm struct {
	rule         string
	whom         Breaks
	effect, help string
}

// check reports a setting if it has changed: as h if the change is harmful, and otherwise as safe.
func (d declaration) check(key, old, next string, harmful bool, h harm) {
	if old == next || !harmful {
		d.compareSafe(key, old, next)
		return
	}
	d.c.addViolation(h.rule, h.whom, d.at(key), d.name,
		fmt.Sprintf("%s of %s is %s: %s", key, d.name, was(old, next), h.effect), h.help)
}

// reportRemoval reports a removal, which is only a warning after a deprecation.
func (d declaration) reportRemoval(deprecated string, h harm) {
	d.c.addViolation(h.rule, h.whom, []string{d.section, d.name}, d.name,
		fmt.Sprintf("removes %s %s: %s", strings.TrimSuffix(d.section, "s"), d.name, h.effect),
		h.help)
	if deprecated != "" {
		d.c.last().Severity = diag.Warning
	}
}

// compareEmits compares the events and jobs that a declaration may enqueue. Removing one breaks
// code, because each has an Enqueue method on the generated transaction type.
func (d declaration) compareEmits(key string, old, next []string) {
	d.check(key, list(old), list(next), d.losesEmitted(old, next), lostEnqueue)
}

var lostEnqueue = harm{diag.GoNameNoDelete, Source, "its transaction loses an Enqueue method",
	"deprecate the event or job, which you can do in this change; or add an exception " +
		"(breaking.allow)"}

// losesEmitted reports whether next lacks an event or job of old that is still in use.
func (d declaration) losesEmitted(old, next []string) bool {
	c := d.c
	// A removed event or job is reported elsewhere, and a deprecated one may leave the list.
	isLive := func(name string) bool {
		_, isEvent := c.next.Events[name]
		_, isJob := c.next.Jobs[name]
		deprecations := c.old.Events[c.formerEvent(name)].Deprecated + c.old.Jobs[name].Deprecated +
			c.next.Events[name].Deprecated + c.next.Jobs[name].Deprecated
		return (isEvent || isJob) && deprecations == ""
	}
	return slices.ContainsFunc(without(c.byNewName(old), next), isLive)
}
