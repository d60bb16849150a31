package compat

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

const tenantsUnordered = "equal keys of different tenants are no longer ordered"

// compareScope reports a change of the header that separates tenants, or of the tenant that is
// exempt from it. The change is harmless if the old release had nothing that depends on the scope.
func (c *comparer) compareScope() {
	const subject = "scope"
	old, next := describeScope(c.old), describeScope(c.next)
	if old == next {
		return
	}

	at, text := []string{subject}, "scope is "+was(old, next)
	const share = "add shared_key: true to the events and jobs whose keys tenants share"
	var effect, help string
	switch splitsKeys := c.scopeSplitsKeys(); {
	case !detectsDuplicates(c.old) && !splitsKeys:
		c.addCompatible(at, subject, text)
		return
	case !detectsDuplicates(c.old):
		c.addViolation(diag.ScopeSame, Topology, at, subject, text+": "+tenantsUnordered, share)
		c.last().Severity = diag.Warning
		return
	case splitsKeys:
		effect, help = "; "+tenantsUnordered, "; also "+share
	}

	if c.old.Scope == "" && c.next.FirstTenant != "" {
		c.addViolation(diag.ScopeSame, Topology, at, subject,
			text+": old replicas would take another tenant's work for a duplicate"+effect,
			"add an exception (breaking.allow), and admit the second tenant only after the last "+
				"old replica has stopped"+help)
		return
	}
	c.addViolation(diag.ScopeSame, Topology, at, subject,
		text+": derived ids and unique values change, so work enqueued by both releases runs twice"+
			effect,
		"keep it; or, if the service had one tenant, name it under first_tenant and add an "+
			"exception (breaking.allow)"+help)
}

// scopeSplitsKeys reports whether a new header under scope gives each tenant its own order for a
// key that the old model already had.
func (c *comparer) scopeSplitsKeys() bool {
	if c.next.Scope == "" || c.next.Scope == c.old.Scope {
		return false
	}
	for name, e := range c.next.Events {
		if isOrdered(e) && !e.SharedKey && isOrdered(c.old.Events[c.formerEvent(name)]) {
			return true
		}
	}
	for name, j := range c.next.Jobs {
		if j.Key != "" && !j.SharedKey && c.old.Jobs[name].Key != "" {
			return true
		}
	}
	return false
}

// isOrdered reports whether the service publishes an event in the order of its key.
func isOrdered(e lock.Event) bool {
	return e.Key != "" && e.Ordering != catalogue.OrderingNone && e.External == nil
}

// keySharing is what one model says about the key of an event or job.
type keySharing struct{ isOrdered, isShared bool }

func sharingOfEvent(e lock.Event) keySharing { return keySharing{isOrdered(e), e.SharedKey} }

func sharingOfJob(j lock.Job) keySharing { return keySharing{j.Key != "", j.SharedKey} }

// compareKeySharing reports a key that tenants start or stop sharing. Only the latter loosens an
// order, and so breaks the rule.
func (d declaration) compareKeySharing(rule string, old, next keySharing) {
	staysOrdered := old.isOrdered && next.isOrdered && d.c.next.Scope != ""
	if staysOrdered && d.c.old.SharedAllKeys() && d.c.next.TenantKeys {
		// This upgrade needs no exception, because generate demands an answer for each key.
		if !next.isShared {
			d.c.addCompatible(d.at("key"), d.name, "the key of "+d.name+" belongs to its tenant")
		}
		return
	}

	d.check("shared_key", strconv.FormatBool(old.isShared), strconv.FormatBool(next.isShared),
		staysOrdered && old.isShared, harm{rule, Topology,
			tenantsUnordered,
			"keep shared_key: true; or add an exception (breaking.allow) if nothing needs that " +
				"order"})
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
