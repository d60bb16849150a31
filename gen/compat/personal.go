package compat

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/outboxgen/outboxgen/gen/lock"
)

// reportNewPersonalData names the pii fields that each event, job or endpoint starts to carry, at
// any depth. A field that is only newly marked is reported with its other changes.
func (c *comparer) reportNewPersonalData() {
	report := func(at []string, name string, old, next map[string]lock.Field) {
		if added := c.addedPersonal(old, next); len(added) > 0 {
			c.addCompatible(at, name,
				fmt.Sprintf("%s carries new personal data: %s", name, list(added)))
		}
	}
	for _, name := range keys(c.next.Events, nil) {
		report([]string{"events", name, "payload"}, name, c.old.Events[c.formerEvent(name)].Fields,
			c.next.Events[name].Fields)
	}
	for _, name := range keys(c.nextBodies, nil) {
		report(nil, name, c.oldBodies[name].fields, c.nextBodies[name].fields)
	}
}

// addedPersonal returns the pii fields of a payload and its types that the old payload lacked.
func (c *comparer) addedPersonal(old, next map[string]lock.Field) (added []string) {
	note := func(prefix string, old, next map[string]lock.Field) {
		for name, f := range next {
			sameMember := func(a, b lock.Field) bool { return a.JSONName == b.JSONName }
			if f.PII && len(alike(old, f, sameMember)) == 0 {
				added = append(added, prefix+name)
			}
		}
	}
	note("", old, next)
	before := map[string]lock.Type{}
	for name, t := range c.old.TypesIn(old) {
		before[cmp.Or(c.renamed[name], name)] = t
	}
	for name, t := range c.next.TypesIn(next) {
		note(name+".", before[name].Fields, t.Fields)
	}
	slices.Sort(added)
	return added
}
