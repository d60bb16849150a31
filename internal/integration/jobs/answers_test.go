package jobs_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/eventually"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

func TestOnlyADeliberateAnswerCommits(t *testing.T) {
	t.Parallel()
	capture := events.PaymentCaptureV1{ChargeID: uuid.Max, AccountID: uuid.Max}
	receipt, request := events.ReceiptSendV2{ChargeID: uuid.Max}, []jobs.Option{jobs.ForRequest()}
	for name, c := range map[string]struct {
		args jobs.Args
		opts []jobs.Option
		err  error
		done int64
	}{
		"job of no endpoint":       {receipt, nil, events.ErrChargePayDeclined, 0},
		"its endpoint's error":     {capture, request, events.ErrChargePayDeclined, 1},
		"its error and no request": {capture, nil, events.ErrChargePayDeclined, 0},
		"another endpoint's error": {capture, request, events.ErrLineLabelClosed, 0},
		"no result for a request":  {capture, request, nil, 0},
		"no result and no request": {capture, nil, nil, 1},
	} {
		w, kind := newWorld(t, "sqlite"), *c.args.OutboxJob().Type
		kind.Retry.MaxAttempts = 1
		w.must(w.transact(t.Context(), func(tx any) error {
			_, err := jobs.Enqueue(t.Context(), w.store, tx, c.args, c.opts...)
			return err
		}))
		r := w.start(jobs.Config{}, jobs.Queue{Name: kind.Queue, Routes: []jobs.Route{{
			Type: &kind,
			RunTx: func(ctx context.Context, tx any, _ jobs.Info, _ jobs.Args) (any, error) {
				return nil, errors.Join(write(ctx, tx, 1), c.err)
			},
		}}})
		eventually.Succeeds(w.t, func() error {
			if s := r.Stats(); s.Done+s.Dead == 0 {
				return fmt.Errorf("%s: the job has not ended", name)
			}
			return nil
		})
		w.want(name, r.Stats().Done, c.done)
		w.await("SELECT count(*) FROM effect", c.done)
	}
}
