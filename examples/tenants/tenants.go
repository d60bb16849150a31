// Package tenants is a billing service whose tenants share one PostgreSQL database. Row-level
// security keeps their rows apart, so no handler's SQL mentions a tenant.
package tenants

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/outboxgen/outboxgen/examples/tenants/internal/events"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// remindAfter is the time from an invoice's booking to its reminder.
const remindAfter = 14 * 24 * time.Hour

// NewStore returns a store whose handlers see only the rows of their own tenant.
func NewStore(pool *pgxpool.Pool) *events.Store {
	store := events.NewStore(pool)
	store.Use(func(ctx context.Context, tx pgx.Tx, next func(context.Context) error) error {
		tenant := outbox.HeaderFromContext(ctx, "tenant")
		if _, err := tx.Exec(ctx, "SELECT set_config('app.tenant', $1, true)", tenant); err != nil {
			return err
		}
		return next(ctx)
	})
	return store
}

// Handlers returns the service's handlers. tenantOf returns the tenant of an authenticated request.
func Handlers(tenantOf func(*http.Request) string) events.Handlers {
	withTenant := func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			ctx := outbox.ContextWithHeader(r.Context(), "tenant", tenantOf(r))
			next.ServeHTTP(w, r.WithContext(ctx))
		})
	}
	return events.Handlers{
		API: billing{}, Ledger: billing{}, Default: billing{},
		Middleware: withTenant, Scope: tenantOf,
	}
}

type billing struct{}

// InvoiceCreate issues an invoice. Repeating it repeats the event, which the ledger books once.
func (billing) InvoiceCreate(
	ctx context.Context, tx events.InvoiceCreateTx, r events.InvoiceCreateRequest,
) (response events.InvoiceCreateResponse, err error) {
	_, err = tx.Exec(ctx,
		"INSERT INTO invoices (number) VALUES ($1) ON CONFLICT DO NOTHING", r.Number)
	if err != nil {
		return response, fmt.Errorf("insert the invoice: %w", err)
	}

	_, err = tx.EnqueueInvoiceIssuedV1(ctx, events.InvoiceIssuedV1(r))
	return response, err
}

// HandleInvoiceIssuedV1 books an invoice, and plans its reminder.
func (billing) HandleInvoiceIssuedV1(
	ctx context.Context, tx events.LedgerTx, e events.InvoiceIssuedV1,
) error {
	_, err := tx.Exec(ctx,
		"UPDATE invoices SET bookings = bookings + 1 WHERE number = $1", e.Number)
	if err != nil {
		return fmt.Errorf("book the invoice: %w", err)
	}

	reminder := events.InvoiceRemindV1(e)
	_, err = tx.EnqueueInvoiceRemindV1(ctx, reminder, jobs.After(remindAfter))
	return err
}

// RunInvoiceRemindV1 records a reminder.
func (billing) RunInvoiceRemindV1(
	ctx context.Context, tx events.InvoiceRemindTx, a events.InvoiceRemindV1,
) error {
	_, err := tx.Exec(ctx,
		"UPDATE invoices SET reminders = reminders + 1 WHERE number = $1", a.Number)
	return err
}
