package catalogue

import (
	"slices"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// noScope is the value of the key scope in a catalogue whose tenants share ids and unique values.
const noScope = "none"

// resolveScope checks that scope names a propagated header, and sets Scope and FirstTenant.
func (k *checker) resolveScope() {
	scope, first := k.scopeWord, k.firstTenantWord
	switch {
	case !scope.isSet() || scope.text == noScope:
		if first.isSet() {
			k.add(diag.New(diag.KeyMissing, first.pos, "first_tenant needs a header under scope").
				WithHelp("name the tenant's header, as in scope: tenant, or remove first_tenant"))
		}
	case !k.isCopy && !slices.Contains(k.Propagate, scope.text): // A copy lacks propagate.
		d := diag.New(diag.ValueUnknown, scope.pos, "the header %q is not propagated", scope.text).
			WithHelp("list it under propagate, or use scope: none")
		if near := k.nearest(scope.text, k.Propagate); near != "" {
			d = d.WithHelp("did you mean %q?", near)
		}
		k.add(d)
	case !isHeaderValue(first.text):
		k.add(badHeaderValue(first.pos))
	default:
		k.Scope, k.FirstTenant = scope.text, first.text
	}
}

// requireScope reports a catalogue that propagates headers and detects duplicates by their fields,
// but does not say whether a header separates tenants. Without that answer, one tenant's work could
// be dropped as a duplicate of another's.
func (c *draft) requireScope(list *diag.List) {
	if len(c.Propagate) == 0 || c.scopeWord.isSet() {
		return
	}

	var deduplicated []string
	for _, e := range c.eventDrafts {
		if len(e.ID) > 0 {
			deduplicated = append(deduplicated, e.TypeName())
		}
	}
	for _, j := range c.jobDrafts {
		if j.Unique != nil {
			deduplicated = append(deduplicated, j.TypeName())
		}
	}
	if len(deduplicated) == 0 {
		return
	}

	list.Add(diag.New(diag.KeyMissing, c.propagateWords[0].pos,
		"the catalogue needs the key \"scope\": if a header names a tenant, one tenant's %s "+
			"can be dropped as a duplicate of another's", deduplicated[0]).
		WithHelp("add scope: none to keep the stored ids and unique values; a new service can " +
			"name the tenant's header, as in scope: tenant, and an existing one then also needs " +
			"first_tenant"))
}
