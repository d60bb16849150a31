// Package ordering defines which work is ordered together. The relay, the inbox, jobs, MySQL's
// locks, servicetest and the operators' tools all use this definition.
package ordering

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"unicode/utf8"
)

// Key identifies a series of events or jobs whose later members wait behind a failure.
type Key struct {
	// Tenant is the tenant to whom the key belongs. It is empty if the key belongs to all tenants:
	// the catalogue has no scope or shares the key, the work names no tenant, or 0.9 has stored it.
	Tenant string
	// Topic is the topic of an event, or the queue of a job.
	Topic string
	// Text is the value of the key field. It is empty for work that has no order.
	Text string
}

// IsOrderedWith reports whether the later of two events or jobs waits behind a failure of the
// earlier one.
func (k Key) IsOrderedWith(other Key) bool {
	return k.Topic == other.Topic && k.IsRelatedTo(other)
}

// IsRelatedTo is IsOrderedWith without regard to the topics. Related events leave the relay in
// order for as long as none of them fails.
func (k Key) IsRelatedTo(other Key) bool {
	return k.Text != "" && k.Text == other.Text && Overlap(k.Tenant, other.Tenant)
}

// Overlap reports whether two values of Key.Tenant include a common tenant.
func Overlap(a, b string) bool { return a == b || a == "" || b == "" }

// maxTenantBytes is the size of the columns that hold a Key.Tenant.
const maxTenantBytes = 255

// Tenant returns Key.Tenant for work whose keys belong to the tenant in the named header. The name
// is empty if they belong to all tenants. A value that no column could hold becomes its hash.
func Tenant(header string, headers map[string]string) string {
	if header == "" {
		return ""
	}
	tenant := headers[header]
	if len(tenant) <= maxTenantBytes && utf8.ValidString(tenant) &&
		!strings.ContainsAny(tenant, "\x00\n") {
		return tenant
	}
	sum := sha256.Sum256([]byte(tenant))
	return hex.EncodeToString(sum[:])
}
