package simulator

import (
	"context"
	"net/http"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox"
)

// In the stories of this file, the tenants x, y and z use the same key.

var withTenantKeys = inbox.Config{Scope: scope, TenantKeys: []string{"note"}}

// withOwnerOfKey gives a job or a request its tenant, if its key belongs to one.
func withOwnerOfKey(ctx context.Context, label string) context.Context {
	if n := (note{Label: label}); n.EventKey() == tenantsKey {
		return withTenant(ctx, n.tenant())
	}
	return ctx
}

// tenantsOfOneKey has two tenants whose messages wait in one hold, each with its own backoff. The
// third tenant passes them, and the second recovers while the first is still snoozed.
func tenantsOfOneKey(w *trial) {
	// If a message cannot be stored, all tenants of its key wait with it until its snooze ends.
	w.fail("ux1", inbox.Snooze(4*tick))
	w.fail("uy1", errBroken)
	w.publish("ux1 uy1 ux2 uy2 uz1")
	w.await("uz1")
	w.awaitRows(4, "inbox_dead")
	w.awaitRows(2, "inbox_backoff")

	w.repair("uy1")
	w.await("uy1", "uy2")
	w.repair("ux1")
	w.command("inbox retry-now --all")
	w.await("ux1", "ux2")
}

// withQuickRetries makes a failed message due again before the consumer returns to its hold.
func withQuickRetries(c inbox.Config) inbox.Config {
	c.MinRetryDelay, c.MaxRetryDelay = 100*time.Millisecond, 100*time.Millisecond
	return c
}

// tenantsInTurn has a tenant whose failing message is always due. The hold's later tenants must
// get their turns, both for a first attempt and for a retry.
func tenantsInTurn(w *trial) {
	w.fail("ux1", errBroken)
	w.fail("uy1", errBroken)
	w.publish("ux1 uy1 uz1")
	w.await("uz1")
	w.awaitRows(2, "inbox_backoff")

	w.repair("uy1")
	w.await("uy1")
	w.repair("ux1")
	w.await("ux1")
}

// heldTenant has a tenant who passes the held message of another.
func heldTenant(w *trial) {
	w.fail("ux1", errInvalid)
	w.publish("ux1 uy1 ux2 uy2")
	w.await("uy1", "uy2")
	w.awaitSome("inbox_dead WHERE blocking")

	w.repair("ux1")
	w.command("inbox replay --all")
	w.await("ux1", "ux2")
}

// refusedTenant has a tenant who passes an event of another that the broker refuses.
func refusedTenant(w *trial) {
	w.fail("publish ux1", errBroken)
	w.publish("ux1 uy1 ux2 uy2")
	w.await("uy1", "uy2")

	w.repair("publish ux1")
	w.await("ux1", "ux2")
}

// jobsOfTenants has two tenants with a job behind a failed one. The second tenant's jobs continue
// first, so the key's first blocked job is not the one to release.
func jobsOfTenants(w *trial) {
	w.fail("ux1", errInvalid)
	w.fail("uy1", errBroken)
	w.submit("keyed", "ux1 ux2 uy1 uy2 uz1")
	w.await("uz1")
	w.awaitRows(1, "job WHERE state = 'dead'")
	w.awaitRows(2, "job WHERE state = 'blocked'")

	w.repair("uy1")
	w.await("uy1", "uy2")
	w.repair("ux1")
	w.command("jobs replay --all")
	w.await("ux1", "ux2")
}

// requestsOfTenants has two tenants who each repeat a request with the same idempotency key.
func requestsOfTenants(w *trial) {
	for range 2 {
		w.request("direct", "ux1", http.StatusOK)
		w.request("direct", "uy1", http.StatusOK)
	}
	w.request("direct", "uy2", http.StatusUnprocessableEntity)
	w.await("ux1", "uy1")
}
