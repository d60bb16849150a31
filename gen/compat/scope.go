package compat

import (
	"cmp"
	"fmt"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// compareScope reports a change of the header that separates tenants, or of the tenant that is
// exempt from it. The change is harmless if the old release had nothing that depends on the scope.
func (c *comparer) compareScope() {
	const subject = "scope"
	old, next := describeScope(c.old), describeScope(c.next)
	if old == next {
		return
	}

	at, text := []string{subject}, "scope is "+was(old, next)
	if !detectsDuplicates(c.old) {
		c.addCompatible(at, subject, text)
		return
	}
	if c.old.Scope == "" && c.next.FirstTenant != "" {
		c.addViolation(diag.ScopeSame, Topology, at, subject,
			text+": old replicas would take another tenant's work for a duplicate",
			"add an exception (breaking.allow), and admit the second tenant only after the last "+
				"old replica has stopped")
		return
	}
	c.addViolation(diag.ScopeSame, Topology, at, subject,
		text+": derived ids and unique values change, so work enqueued by both releases runs twice",
		"keep it; or, if the service had one tenant, name it under first_tenant and add an "+
			"exception (breaking.allow)")
}

func describeScope(m lock.Model) string {
	if m.FirstTenant != "" {
		return fmt.Sprintf("%s with first_tenant %s", m.Scope, m.FirstTenant)
	}
	return cmp.Or(m.Scope, "none")
}

// detectsDuplicates reports whether a model has a derived id or a unique job.
func detectsDuplicates(m lock.Model) bool {
	for _, e := range m.Events {
		if len(e.ID) > 0 {
			return true
		}
	}
	for _, j := range m.Jobs {
		if j.UniqueWhile != "" {
			return true
		}
	}
	return false
}
