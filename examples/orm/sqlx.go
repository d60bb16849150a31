package orm

import (
	"context"

	"github.com/jmoiron/sqlx"
	"github.com/outboxgen/outboxgen/examples/orm/internal/events"
)

// SQLX is the service written with sqlx.
type SQLX struct {
	DB    *sqlx.DB
	Store *events.Store
}

// Place commits an order and its event together.
func (s SQLX) Place(ctx context.Context, total int64) error {
	tx, err := s.DB.BeginTxx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	var order Order
	err = tx.GetContext(ctx, &order, "INSERT INTO orders (total) VALUES ($1) RETURNING *", total)
	if err != nil {
		return err
	}
	_, err = s.Store.Enqueue(ctx, tx.Tx, events.OrderPlacedV1{OrderID: order.ID, Total: total})
	if err != nil {
		return err
	}
	return tx.Commit()
}

// HandleOrderPlacedV1 reserves stock in the inbox's transaction.
func (s SQLX) HandleOrderPlacedV1(
	ctx context.Context, tx events.InventoryTx, e events.OrderPlacedV1,
) error {
	_, err := events.SQLXTx(s.DB, tx.Tx).NamedExecContext(ctx,
		"UPDATE orders SET reservations = reservations + 1 WHERE id = :id", Order{ID: e.OrderID})
	return err
}
