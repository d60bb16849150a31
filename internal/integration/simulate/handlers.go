package simulate

import (
	"context"
	"database/sql"
	"fmt"
	"net/http"

	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/runtime/binding"
)

// handlers implements the fixture's consumer, its queues chores and billing, and one endpoint. Each
// handler calls World.Before, and then records its label in the table effect.
type handlers struct {
	// The embedded interfaces are nil. They stand for the jobs and endpoints that no test uses.
	events.API
	events.BillingWorker
	events.ChoresWorker

	w     *World
	store string
}

func (w *World) bind(store *events.Store, name string) binding.Set {
	h := handlers{w: w, store: name}
	return events.Handlers{
		Capturer: h, Chores: h, Billing: h, API: h, Elsewhere: []string{"Mail"},
		Scope: func(*http.Request) string { return "anyone" },
	}.Bind(store)
}

func (h handlers) before(ctx context.Context, label string) error {
	if h.w.Before == nil {
		return nil
	}
	return h.w.Before(ctx, h.store, label)
}

// Record writes an effect that [Store.Applied] counts. It is for handlers that a test adds.
func Record(ctx context.Context, tx *sql.Tx, label string) error {
	_, err := tx.ExecContext(ctx, "INSERT INTO effect VALUES (?)", label)
	return err
}

func (h handlers) handle(ctx context.Context, tx *sql.Tx, label string) error {
	if err := h.before(ctx, label); err != nil {
		return err
	}
	return Record(ctx, tx, label)
}

func (h handlers) HandleChargeCreatedV1(
	ctx context.Context, tx events.CapturerTx, e events.ChargeCreatedV1,
) error {
	return h.handle(ctx, tx.Tx, "event "+e.EventKey())
}

func (h handlers) RunLedgerCloseV1(
	ctx context.Context, tx events.LedgerCloseTx, _ events.LedgerCloseV1,
) error {
	return h.handle(ctx, tx.Tx, "tick")
}

func (h handlers) LineLabel(
	ctx context.Context, tx events.LineLabelTx, _ events.LineLabelRequest,
) (events.LineLabelResponse, error) {
	return events.LineLabelResponse{}, h.handle(ctx, tx.Tx, "request")
}

// RunChoreCallV1 is a job with an effect outside the database. Once that work has succeeded, the
// job records it even if the attempt was interrupted.
func (h handlers) RunChoreCallV1(
	ctx context.Context, job events.ChoreCallJob, a events.ChoreCallV1,
) error {
	label := fmt.Sprint("job ", a.N)
	if err := h.before(ctx, label); err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx)
	return job.Complete(ctx, func(tx events.ChoreCallTx) error { return Record(ctx, tx.Tx, label) })
}
