// Package billing creates invoices for another service's orders. It imports that service's events
// (see outbox.yaml) and has its own database, on a different engine.
package billing

import (
	"context"
	"database/sql"
	"embed"
	"io/fs"

	"github.com/outboxgen/outboxgen/examples/billing/internal/events"
	"github.com/outboxgen/outboxgen/examples/billing/internal/events/orders"
	"github.com/outboxgen/outboxgen/runtime/inbox"
)

//go:embed db/migrations/*.sql
var migrations embed.FS

// Migrations returns the migrations of the database, in the order of their names.
func Migrations() fs.FS {
	dir, err := fs.Sub(migrations, "db/migrations")
	if err != nil {
		panic(err) // The name is valid.
	}
	return dir
}

// NewInvoices returns the consumer that writes invoices to db. Pass it to a subscriber.
func NewInvoices(db *sql.DB) *inbox.Inbox[*sql.Tx] {
	return events.NewInvoices(events.NewStore(db), invoices{})
}

// invoices keeps one invoice per order.
type invoices struct{}

// HandleOrderPlacedV1 creates an invoice and emits an event for it.
func (invoices) HandleOrderPlacedV1(
	ctx context.Context, tx events.InvoicesTx, e orders.OrderPlacedV1,
) error {
	_, err := tx.ExecContext(ctx,
		"INSERT INTO invoices (order_id, total, currency) VALUES (?, ?, ?)",
		e.OrderID.String(), e.Total.Amount, e.Total.Currency)
	if err != nil {
		return err
	}
	_, err = tx.EnqueueInvoiceWrittenV1(ctx,
		events.InvoiceWrittenV1{OrderID: e.OrderID, Total: e.Total.Amount})
	return err
}

// HandleOrderCancelledV1 cancels an order's invoice.
func (invoices) HandleOrderCancelledV1(
	ctx context.Context, tx events.InvoicesTx, e orders.OrderCancelledV1,
) error {
	_, err := tx.ExecContext(ctx, "UPDATE invoices SET cancelled = 1 WHERE order_id = ?",
		e.OrderID.String())
	return err
}
