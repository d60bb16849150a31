// Package mysql is a small shop on MySQL or MariaDB, with a producer, a consumer and an idempotent
// endpoint. The demo can run on it:
//
//	make demo DATABASE=mysql
package mysql

import (
	"context"
	"database/sql"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/examples/mysql/internal/events"
	"github.com/outboxgen/outboxgen/runtime/inbox"
)

// NewStore returns the shop's outbox, inbox and idempotency keys in db.
func NewStore(db *sql.DB) *events.Store { return events.NewStore(db) }

// NewInventory returns the consumer that reserves stock. Pass it to a subscriber.
func NewInventory(store *events.Store) *inbox.Inbox[*sql.Tx] {
	return events.NewInventory(store, stock{})
}

// PlaceOrder writes an order for one mug and its event in tx.
func PlaceOrder(ctx context.Context, store *events.Store, tx *sql.Tx, id uuid.UUID) error {
	if _, err := tx.ExecContext(ctx, `
		INSERT INTO orders (id, customer_id, email, total, currency, placed_at)
		VALUES (?, UUID(), 'customer@shop.example', 990, 'EUR', UTC_TIMESTAMP())`, id); err != nil {
		return err
	}
	_, err := store.EnqueueOrderPlacedV1(ctx, tx, events.OrderPlacedV1{OrderID: id, Sku: "mug"})
	return err
}

// Charge records a charge and returns its number. Call it from a handler that the store's
// ChargeCreateMiddleware wraps, whose transaction it uses.
func Charge(ctx context.Context) (int, error) {
	result, err := events.ChargeCreateTxFrom(ctx).ExecContext(ctx, "INSERT INTO charges VALUES ()")
	if err != nil {
		return 0, err
	}
	number, err := result.LastInsertId()
	return int(number), err
}

// stock is the consumer "inventory".
type stock struct{}

// HandleOrderPlacedV1 reduces the stock and emits stock.reserved, both in tx.
func (stock) HandleOrderPlacedV1(
	ctx context.Context, tx events.InventoryTx, e events.OrderPlacedV1,
) error {
	if _, err := tx.ExecContext(ctx,
		"UPDATE stock SET available = available - 1 WHERE sku = ?", e.Sku); err != nil {
		return err
	}
	_, err := tx.EnqueueStockReservedV1(ctx, events.StockReservedV1{OrderID: e.OrderID})
	return err
}
