package catalogue

import (
	"slices"
	"strings"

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
	case !slices.Contains(k.Propagate, scope.text):
		d := diag.New(diag.ValueUnknown, scope.pos, "the header %q is not propagated", scope.text).
			WithHelp("list it under propagate, or use scope: none")
		if near := k.nearest(scope.text, k.Propagate); near != "" {
			d = d.WithHelp("did you mean %q?", near)
		}
		k.add(d)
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

// lintKeysOfTenants reports the ordering keys that two tenants may both use. The scope is not part
// of a key, so such tenants would wait for each other's failures.
func (l *linter) lintKeysOfTenants() {
	if l.Scope == "" {
		return
	}
	tenantField := strings.ReplaceAll(strings.ToLower(l.Scope), "-", "_")
	lintKey := func(owner string, key []*Field, w word) {
		if len(key) == 0 || key[len(key)-1].Type.Base() == UUID ||
			strings.Contains(w.text, tenantField) {
			return
		}
		l.list.Add(diag.New(diag.LintKeyScope, w.pos,
			"the key of %s is not a UUID, and tenants with equal keys wait for each other's "+
				"failures", owner).
			WithHelp("use a UUID, or a field that includes the tenant and is named like %s_%s",
				tenantField, key[len(key)-1].Name))
	}

	for _, e := range l.eventDrafts {
		if !e.External && e.Ordering != OrderingNone {
			lintKey(e.TypeName(), e.Key, e.keyWord)
		}
	}
	for _, j := range l.jobDrafts {
		lintKey(j.TypeName(), j.Key, j.keyWord)
	}
}
