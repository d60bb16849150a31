package inbox

import (
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// KeyTenant returns the tenant to whom the key of m belongs. It returns "" if the message is
// ordered with those of all tenants.
func (c Config) KeyTenant(m *outbox.Message) string {
	if !slices.Contains(c.TenantKeys, m.Type) {
		return ""
	}
	return ordering.Tenant(c.Scope.Header, m.Headers)
}
