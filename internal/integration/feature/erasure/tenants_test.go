//go:build servers

package erasure_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/erase"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// namesake returns a tenant's person, who has the same id as Ann. The tenant "" stands for none.
func namesake(tenant string) person {
	return person{name: tenant, email: "of-" + tenant + ".marker@shop.example", id: ann.id}
}

// fillTenants gives the store a scope, and each tenant's namesake a row in every state.
func (w *world) fillTenants(firstTenant string) (rowsOfEach map[string]int) {
	parts.Of(w.store).Scope = outbox.Scope{Header: "tenant", FirstTenant: firstTenant}
	w.startRelay()
	w.startRunner(0, never)
	s := w.subscriber(inbox.Config{})

	tenants := []string{"north", "south", ""}
	for _, tenant := range tenants {
		var ofEvent, ofJob []any
		p := namesake(tenant)
		m := p.message(tenant + " dead")
		if m.Headers = nil; tenant != "" {
			ofEvent = []any{outbox.WithHeader("tenant", tenant)}
			ofJob = []any{jobs.WithHeader("tenant", tenant)}
			m.Headers = map[string]string{"tenant": tenant}
		}
		w.enqueue("OrderPlacedV2", p.json(tenant+" done"), ofEvent...)
		w.enqueue("OrderPlacedV2", p.json(tenant+" later"),
			append(ofEvent, outbox.After(time.Hour))...)
		w.enqueue("ReceiptSendV1", p.json(tenant+" done"), ofJob...)
		w.enqueue("ReceiptSendV1", p.json(tenant+" later"), append(ofJob, jobs.After(time.Hour))...)
		s.deliver(m)
	}
	w.awaitRows("outbox_sent", len(tenants))
	w.awaitRows("outbox", 0)
	w.awaitRows("job WHERE state = 'done'", len(tenants))

	rowsOfEach = map[string]int{"outbox_sent": 1, "outbox_delayed": 1, "inbox_dead": 1, "job": 2}
	for _, tenant := range tenants {
		w.equal("rows of "+tenant, w.search(namesake(tenant).email), rowsOfEach)
	}
	return rowsOfEach
}

// expectRowsOf checks that the given tenants have all their rows, and that the others have none.
func (w *world) expectRowsOf(all map[string]int, kept map[string]bool) {
	w.Helper()
	for _, tenant := range []string{"north", "south", ""} {
		want := map[string]int{}
		if kept[tenant] {
			want = all
		}
		w.equal("rows of the tenant '"+tenant+"'", w.search(namesake(tenant).email), want)
	}
}

func TestErasureSparesOtherTenantsAndListsRowsWithoutOne(t *testing.T) {
	eachEngine(t, func(w *world) {
		all := w.fillTenants("")

		ctx := outbox.ContextWithHeader(w.Context(), "tenant", "north")
		w.must(w.transact(ctx, func(tx any) error {
			o := erase.Options{Subject: ann.id.String(), Discard: true}
			r, err := erase.InTx(ctx, w.store, tx, o)
			w.equal("complete, and final", []bool{r.Complete(), r.Final()}, []bool{true, false})
			w.equal("listed rows", r.Mentions, 5)
			for _, row := range r.MentionRows {
				w.equal("the cause of a row in "+row.Table, row.Cause, erase.Tenantless)
			}
			return err
		}))
		w.expectRowsOf(all, map[string]bool{"south": true, "": true})
		w.equal("entries that name the tenant",
			w.count("outbox_action WHERE selection LIKE '% tenant=north %'"), 1)

		w.erase(erase.Options{AllTenants: true, Discard: true})
		w.expectRowsOf(all, nil)
	})
}

func TestRowsWithoutATenantBelongToTheFirstTenant(t *testing.T) {
	eachEngine(t, func(w *world) {
		all := w.fillTenants("north")

		// The option takes precedence over the context.
		ctx := outbox.ContextWithHeader(w.Context(), "tenant", "north")
		r, err := erase.Run(ctx, w.store,
			erase.Options{Subject: ann.id.String(), Tenant: "south", Discard: true})
		w.must(err)
		w.equal("listed rows", r.Remaining+r.Mentions, 0)
		w.expectRowsOf(all, map[string]bool{"north": true, "": true})

		w.command("erase", "--subject", ann.id.String(), "--tenant", "north", "--discard",
			"--wait", "0s", "--write", "--reason", "request 12")
		w.expectRowsOf(all, nil)
	})
}

func TestErasureRefusesAnUnclearChoiceOfTenants(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "sqlite")
	refuses := func(want string, flags ...string) {
		t.Helper()
		args := append([]string{"erase", "--subject", ann.id.String()}, flags...)
		code, output := w.command(append(args, "--write", "--reason", "request 12")...)
		if code != operate.ExitFailed || !strings.Contains(output, want) {
			t.Errorf("%v: got the exit code %d and %q, want %q", flags, code, output, want)
		}
	}
	refuses("the catalogue has no scope", "--tenant", "north")

	parts.Of(w.store).Scope = outbox.Scope{Header: "tenant", FirstTenant: "north"}
	refuses("add --tenant or --all-tenants")
	refuses("either one tenant or all", "--tenant", "north", "--all-tenants")
	_, err := erase.Run(context.Background(), w.store, erase.Options{Subject: ann.id.String()})
	w.equal("an error without a tenant", err != nil, true)
	w.equal("entries in the audit log", w.count("outbox_action"), 0)
}
