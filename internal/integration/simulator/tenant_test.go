package simulator

import (
	"context"
	"fmt"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// tenantHeader is the header that the plans and the stories propagate.
const tenantHeader = "tenant"

var propagated = []string{tenantHeader}

// scope keeps the tenants of the plans apart. The plans' first key serves as the first tenant.
var scope = outbox.Scope{Header: tenantHeader, FirstTenant: "a"}

// firstInvoice is an event whose id is derived from fields that are equal for all tenants.
type firstInvoice struct{}

func (firstInvoice) EventKey() string    { return "" }
func (firstInvoice) OutboxID() outbox.ID { return outbox.DerivedID("plans", "invoice.issued", "1") }

func (firstInvoice) EventType() outbox.EventType {
	return outbox.EventType{Name: "invoice.issued", Propagate: tenantHeader, Scope: scope}
}

// idOf returns the id of the event with a number. Every third event gets the id of its tenant's
// first invoice. If two tenants shared that id, the second event would be lost as a duplicate.
func (w *world) idOf(n int64) outbox.ID {
	if n%3 != 0 || tenantOf(n) == "" {
		return uuid.Must(uuid.NewV7())
	}
	rows, err := outbox.Encode(withTenant(w.t.Context(), tenantOf(n)), 1, []firstInvoice{{}})
	if err != nil {
		panic(err)
	}
	return rows[0].ID
}

// tenantOf returns the tenant of the event or job with a number. Each has its own, except that
// every fifth has none, so that an inherited value is noticed too.
func tenantOf(n int64) string {
	if n%5 == 4 {
		return ""
	}
	return fmt.Sprint("tenant-", n)
}

func withTenant(ctx context.Context, tenant string) context.Context {
	return outbox.ContextWithHeader(ctx, tenantHeader, tenant)
}

// checkTenant checks the context of some work. The caller holds w.mu.
func (w *world) checkTenant(ctx context.Context, work any, want string) {
	if got := outbox.HeaderFromContext(ctx, tenantHeader); got != want {
		w.fail("tenant", "the context of %v has the tenant %q, want %q", work, got, want)
	}
}
