package operation

import (
	"cmp"
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/declared"
	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/internal/runtime/propagation"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Tenants says to which tenant a row belongs. That is not always the tenant of the row's key,
// because tenants can share a key.
type Tenants struct {
	scope      outbox.Scope
	isExternal map[string]bool // by type
}

// TenantsOf returns the tenants of a store. No row has a tenant unless the catalogue has a scope.
func TenantsOf(store *parts.Store) Tenants {
	t := Tenants{scope: store.Scope, isExternal: map[string]bool{}}
	if handlers, ok := declared.Handlers(store); ok && t.Exist() {
		for _, event := range handlers.Types {
			t.isExternal[event.String()] = event.External
		}
	}
	return t
}

// Exist reports whether the catalogue has a scope.
func (t Tenants) Exist() bool { return t.scope.Header != "" }

// Of returns the tenant of a row with the given type and headers, or "" if it has none. Another
// system's message has none, because its headers may hold anything.
func (t Tenants) Of(typeName string, headers map[string]string) string {
	if !t.Exist() || t.isExternal[typeName] {
		return ""
	}
	return headers[t.scope.Header]
}

// Filter returns the filter that selects the rows of a tenant.
func (t Tenants) Filter(tenant string) (storage.Header, error) {
	if !t.Exist() {
		return storage.Header{}, errors.New("the catalogue has no scope, so nothing has a tenant")
	}
	h := storage.Header{Name: t.scope.Header, Value: tenant}
	return h, propagation.CheckHeader(h.Name, h.Value)
}

// Among returns the distinct tenants of some rows that were selected by key, in the rows' order.
// Rows without a tenant count as the catalogue's first_tenant or, without that, as "".
func (t Tenants) Among(rows []Row) (tenants []string) {
	seen := map[string]bool{}
	for _, row := range rows {
		if tenant := cmp.Or(row.Tenant, t.scope.FirstTenant); !seen[tenant] {
			seen[tenant], tenants = true, append(tenants, tenant)
		}
	}
	return tenants
}

// tenantsFor returns the Tenants that set Row.Tenant for a selection.
func tenantsFor(store *parts.Store, s Selection) Tenants {
	if s.Key == "" {
		return Tenants{}
	}
	return TenantsOf(store)
}

// MessageOrder returns the identity of the messages that a stored message is ordered with.
func MessageOrder(d *inboxstore.DeadMessage) ordering.Key {
	return ordering.Key{Tenant: d.KeyTenant, Topic: d.Topic, Text: d.Key}
}

// JobOrder returns the identity of the jobs that a job is ordered with.
func JobOrder(j jobs.Status) ordering.Key {
	return ordering.Key{Tenant: j.KeyTenant, Topic: j.Queue, Text: j.Key}
}
