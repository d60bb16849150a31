package tenants

import (
	"context"
	"crypto/rand"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/outboxgen/outboxgen/examples/tenants/internal/events"
	"github.com/outboxgen/outboxgen/runtime/idempotency/idempotencytest"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/postgrestest"
	"github.com/outboxgen/outboxgen/runtime/service/servicetest"
)

// openStore returns the service's store, and a pool that sees every tenant's rows. The store gets
// an ordinary role, because row-level security does not apply to a superuser.
func openStore(t *testing.T) (*events.Store, *pgxpool.Pool) {
	admin, name := postgrestest.Open(t), "billing_"+rand.Text()
	role := pgx.Identifier{name}.Sanitize()
	_, err := admin.Exec(t.Context(), "CREATE ROLE "+role+"; GRANT ALL ON SCHEMA public TO "+role)
	check(t, err)
	t.Cleanup(func() {
		_, err := admin.Exec(context.Background(), "DROP OWNED BY "+role+"; DROP ROLE "+role)
		check(t, err)
	})

	config := admin.Config()
	config.ConnConfig.RuntimeParams["role"] = name
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	check(t, err)
	t.Cleanup(pool.Close)

	store := NewStore(pool)
	check(t, store.Migrate(t.Context()))
	schema, err := os.ReadFile("schema.sql")
	check(t, err)
	_, err = pool.Exec(t.Context(), string(schema))
	check(t, err)
	return store, admin
}

func tenantOfHost(r *http.Request) string { return r.Host }

func TestTenantsWithEqualInvoiceNumbersEachGetTheirWorkOnce(t *testing.T) {
	store, admin := openStore(t)
	handlers := Handlers(tenantOfHost)
	endpoints := handlers.Bind(store).Endpoints
	api := endpoints.Middleware(endpoints.Handler(slog.Default(), nil))

	for _, tenant := range []string{"north", "south", "west", "south", "north"} {
		request := idempotencytest.NewRequest("POST", "/invoices", `{"number": 1}`)
		request.Host = tenant
		response := httptest.NewRecorder()
		api.ServeHTTP(response, request)
		if response.Code != http.StatusCreated {
			t.Fatalf("got %d for %s, want 201: %s", response.Code, tenant, response.Body)
		}
	}
	servicetest.Run(t, store, handlers.Bind, servicetest.Options{Skip: 2 * remindAfter, Seed: 1})

	rows, _ := admin.Query(t.Context(),
		"SELECT concat_ws(' ', tenant, bookings, reminders) FROM invoices ORDER BY tenant")
	got, err := pgx.CollectRows(rows, pgx.RowTo[string])
	check(t, err)
	if want := []string{"north 1 1", "south 1 1", "west 1 1"}; !slices.Equal(got, want) {
		t.Errorf("got the tenants, bookings and reminders %q, want %q", got, want)
	}
}

func TestLedgerPlansAReminderForItsTenant(t *testing.T) {
	store, admin := openStore(t)
	tx, err := admin.Begin(t.Context())
	check(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()

	issued := events.InvoiceIssuedV1{Number: 1}
	m := outboxtest.Message(t, issued, outbox.WithHeader("tenant", "south"))
	ctx := outboxtest.ContextOf(outboxtest.InTx(t, store, tx), m)
	check(t, billing{}.HandleInvoiceIssuedV1(ctx, events.LedgerTx{Tx: tx, Message: m}, issued))

	job := jobstest.RequireEnqueued(t, store, tx, events.InvoiceRemindV1{Number: 1})[0]
	if job.Headers["tenant"] != "south" || time.Until(job.Due).Round(time.Hour) != remindAfter {
		t.Errorf("got %+v, want a job of south that is due in %v", job, remindAfter)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
