// Package saga reserves stock, waits for payment, and then confirms the order or compensates.
//
//	reserved ── payment ──▶ paid ── delivery booked ──▶ confirmed
//	   │                     ├── no answer ──▶ recalling
//	   │ timeout             │ refused             │ booking cancelled
//	   ▼                     ▼                     │
//	expired ── payment ──▶ refunding ◀─────────────┘
//	                         └──▶ refunded
//
// Each step changes the checkout's row and enqueues the next step in one transaction, so a crash
// loses nothing. The row decides the race between payment and timeout.
package saga

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/outboxgen/outboxgen/examples/orders/saga/internal/events"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

// Partner calls another system, which applies repeated calls with the same key once. It reports a
// refusal with outbox.Permanent; other errors are retried.
type Partner func(ctx context.Context, key, order uuid.UUID) error

// Checkout runs the saga.
type Checkout struct {
	Store           *events.Store
	Timeout         time.Duration // for payment
	Deliver, Refund Partner
	// Recall cancels any booking that Deliver made with the key, and prevents a later one. It
	// refuses if the parcel has left.
	Recall Partner
}

// Queues returns the queues for jobs.NewRunner.
func (c Checkout) Queues() []jobs.Queue {
	return []jobs.Queue{events.TimeoutsQueue(c), events.PartnersQueue(c)}
}

// Reserve sets stock aside and starts the timeout. It fails if there is too little stock.
func (c Checkout) Reserve(
	ctx context.Context, tx pgx.Tx, order uuid.UUID, sku string, quantity int,
) error {
	_, err := tx.Exec(ctx, `
		WITH taken AS (UPDATE stock SET available = available - $3 WHERE sku = $2)
		INSERT INTO checkouts (order_id, sku, quantity) VALUES ($1, $2, $3)`, order, sku, quantity)
	if err != nil {
		return err
	}
	_, err = c.Store.EnqueueOrderExpireV1(ctx, tx, events.OrderExpireV1{OrderID: order},
		jobs.After(c.Timeout))
	return err
}

// Pay records an order's payment, and refunds it if it is late. Repeated calls do nothing.
func (c Checkout) Pay(ctx context.Context, tx pgx.Tx, order uuid.UUID) error {
	var state string
	err := tx.QueryRow(ctx, "SELECT state FROM checkouts WHERE order_id = $1 FOR UPDATE", order).
		Scan(&state)
	if state == "expired" {
		_, err := c.Store.EnqueueOrderRefundV1(ctx, tx, events.OrderRefundV1{OrderID: order})
		if err != nil {
			return err
		}
		return advance(ctx, tx, order, "expired", "refunding")
	}
	if state != "reserved" {
		return err
	}
	timeout := jobs.ByUnique(events.OrderExpireV1{OrderID: order})
	if _, err := jobs.CancelTx(ctx, c.Store, tx, timeout); err != nil {
		return err
	}
	_, err = c.Store.EnqueueOrderConfirmV1(ctx, tx, events.OrderConfirmV1{OrderID: order})
	if err != nil {
		return err
	}
	return advance(ctx, tx, order, "reserved", "paid")
}

// RunOrderExpireV1 releases the stock, unless the payment came first.
func (Checkout) RunOrderExpireV1(
	ctx context.Context, tx events.OrderExpireTx, a events.OrderExpireV1,
) error {
	_, err := release(ctx, tx.Tx, a.OrderID, "reserved", "expired")
	return err
}

// RunOrderConfirmV1 books the delivery.
func (c Checkout) RunOrderConfirmV1(
	ctx context.Context, job events.OrderConfirmJob, a events.OrderConfirmV1,
) error {
	// An operator may replay this job after it has been compensated.
	var paid bool
	err := job.Checkpoint(ctx, "checked", func(tx events.OrderConfirmTx) error {
		const query = "SELECT state = 'paid' FROM checkouts WHERE order_id = $1"
		return tx.QueryRow(ctx, query, a.OrderID).Scan(&paid)
	})
	if err != nil || !paid {
		return err
	}
	if err := c.Deliver(ctx, job.ID, a.OrderID); err != nil {
		return err
	}
	return job.Complete(ctx, func(tx events.OrderConfirmTx) error {
		return advance(ctx, tx.Tx, a.OrderID, "paid", "confirmed")
	})
}

// OnDeadOrderConfirmV1 refunds an order that certainly has no delivery. After a timeout or a crash,
// the partner may have booked one, so the order keeps its stock and payment until it is recalled.
func (Checkout) OnDeadOrderConfirmV1(
	ctx context.Context, tx events.OrderConfirmDeadTx, a events.OrderConfirmV1, death jobs.Death,
) error {
	if death.Outcome == jobs.Unknown {
		recall := events.OrderRecallV1{OrderID: a.OrderID, Booking: tx.Job.ID}
		if _, err := tx.EnqueueOrderRecallV1(ctx, recall); err != nil {
			return err
		}
		return advance(ctx, tx.Tx, a.OrderID, "paid", "recalling")
	}
	released, err := release(ctx, tx.Tx, a.OrderID, "paid", "refunding")
	if released {
		_, err = tx.EnqueueOrderRefundV1(ctx, events.OrderRefundV1(a))
	}
	return err
}

// RunOrderRecallV1 refunds an order once the partner has confirmed that it will not be delivered.
// If this job dies too, the order waits for an operator.
func (c Checkout) RunOrderRecallV1(
	ctx context.Context, job events.OrderRecallJob, a events.OrderRecallV1,
) error {
	if err := c.Recall(ctx, a.Booking, a.OrderID); err != nil {
		return err
	}
	return job.Complete(ctx, func(tx events.OrderRecallTx) error {
		released, err := release(ctx, tx.Tx, a.OrderID, "recalling", "refunding")
		if released {
			_, err = tx.EnqueueOrderRefundV1(ctx, events.OrderRefundV1{OrderID: a.OrderID})
		}
		return err
	})
}

// RunOrderRefundV1 returns the payment.
func (c Checkout) RunOrderRefundV1(
	ctx context.Context, job events.OrderRefundJob, a events.OrderRefundV1,
) error {
	if err := c.Refund(ctx, job.ID, a.OrderID); err != nil {
		return err
	}
	return job.Complete(ctx, func(tx events.OrderRefundTx) error {
		return advance(ctx, tx.Tx, a.OrderID, "refunding", "refunded")
	})
}

func advance(ctx context.Context, tx pgx.Tx, order uuid.UUID, from, to string) error {
	_, err := tx.Exec(ctx, "UPDATE checkouts SET state = $3 WHERE order_id = $1 AND state = $2",
		order, from, to)
	return err
}

// release is like advance, but also returns the stock. It reports whether the state changed.
func release(ctx context.Context, tx pgx.Tx, order uuid.UUID, from, to string) (bool, error) {
	tag, err := tx.Exec(ctx, `
		WITH c AS (UPDATE checkouts SET state = $3 WHERE order_id = $1 AND state = $2
			RETURNING sku, quantity)
		UPDATE stock SET available = available + c.quantity FROM c WHERE stock.sku = c.sku`,
		order, from, to)
	return tag.RowsAffected() == 1, err
}
