package main

import (
	"context"
	"database/sql"
	"errors"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/examples/charges/internal/events"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
)

// charges implements events.API and events.BillingWorker.
type charges struct{ provider provider }

// ChargeCreate records a pending charge, and leaves the payment to a job.
func (charges) ChargeCreate(
	ctx context.Context, tx events.ChargeCreateTx, r events.ChargeCreateRequest,
) (events.PaymentCaptureV1, error) {
	id := uuid.New()
	_, err := tx.ExecContext(ctx,
		"INSERT INTO charges (id, account, amount, currency) VALUES (?, ?, ?, ?)",
		id.String(), idempotency.ScopeFrom(ctx), r.Total.Amount, r.Total.Currency)
	return events.PaymentCaptureV1{ChargeID: id, Total: r.Total}, err
}

// RunPaymentCaptureV1 may run again after a crash, so it gives the provider the job's id as an
// idempotency key. Its result is the response to the request.
func (c charges) RunPaymentCaptureV1(
	ctx context.Context, job events.PaymentCaptureJob, a events.PaymentCaptureV1,
) error {
	state := "captured"
	reference, err := c.provider.capture(ctx, job.ID.String(), a.Total.Amount)
	if errors.Is(err, errDeclined) {
		state = "declined"
	} else if err != nil {
		return err
	}
	return job.Complete(ctx, func(tx events.PaymentCaptureTx) (events.PaymentCaptureResult, error) {
		result := events.PaymentCaptureResult{ID: a.ChargeID, Reference: reference}
		_, err := tx.ExecContext(ctx,
			"UPDATE charges SET state = ? WHERE id = ?", state, a.ChargeID.String())
		if err != nil {
			return result, err
		}
		if state == "declined" {
			return result, events.ErrChargeCreateDeclined // commits with the update
		}
		_, err = tx.EnqueueChargeCapturedV1(ctx, events.ChargeCapturedV1(a))
		return result, err
	})
}

// RefundCreate needs no provider, so it does all its work in the request's transaction.
func (charges) RefundCreate(
	ctx context.Context, tx events.RefundCreateTx, r events.RefundCreateRequest,
) (response events.RefundCreateResponse, err error) {
	var charged int64
	err = tx.QueryRowContext(ctx, `UPDATE charges SET refunded = refunded + ?
		WHERE id = ? AND account = ? AND state = 'captured' RETURNING refunded, amount`,
		r.Amount, r.ChargeID.String(), idempotency.ScopeFrom(ctx)).
		Scan(&response.Refunded, &charged)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return response, events.ErrRefundCreateUnknownCharge
	case err != nil:
		return response, err
	case response.Refunded > charged:
		return response, events.ErrRefundCreateExceedsCharge // undoes the update
	}
	_, err = tx.EnqueueChargeRefundedV1(ctx, events.ChargeRefundedV1(r))
	return response, err
}
