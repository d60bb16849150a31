package jobs_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	lite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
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

func TestRequestGetsAnAnswerAfterCancelTx(t *testing.T) {
	t.Parallel()
	w, ctx := newWorld(t, "sqlite"), t.Context()
	capture := lite.PaymentCaptureV1{ChargeID: uuid.Max, AccountID: uuid.Max}
	send := func() error {
		_, err := w.store.(*lite.Store).FinishChargePay(ctx,
			idempotency.Request{Scope: "caller", Key: uuid.Max.String()},
			func(context.Context, lite.ChargePayTx) (lite.PaymentCaptureV1, error) {
				return capture, nil
			})
		return err
	}
	first := make(chan error, 1)
	go func() { first <- send() }()
	w.await("SELECT count(*) FROM job", 1)
	w.must(w.transact(ctx, func(tx any) error {
		_, err := jobs.CancelTx(ctx, w.store, tx, jobs.ByUnique(capture))
		return err
	}))
	<-first // which may have stopped waiting before the cancellation
	if err := send(); !errors.Is(err, &idempotency.Error{Code: "request_cancelled"}) {
		t.Errorf("got %v, want request_cancelled", err)
	}
}

// interruptedStore calls beforeReview between a request's read of its key and the key's review.
type interruptedStore struct {
	*storetest.Store
	beforeReview func()
}

func (s interruptedStore) Parts() storage.Parts { return s.ReplacedBy(s) }

func (s interruptedStore) ReadKeyExpiry(
	ctx context.Context, id []byte,
) ([]keystore.KeyExpiry, error) {
	s.beforeReview()
	return s.Store.ReadKeyExpiry(ctx, id)
}

func TestRequestFollowsAKeyThatAConcurrentCopyHasReused(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "sqlite")
	store := w.store.(*lite.Store)
	endpoint := &idempotency.Endpoint{
		Name: "pay", TTL: time.Hour, Timeout: time.Minute, FinishWait: time.Millisecond,
	}
	send := func(s storage.Store) {
		_, err := idempotency.Finish(t.Context(), s, endpoint,
			idempotency.Request{Scope: "caller", Key: uuid.Max.String()},
			func(context.Context, *sql.Tx) (lite.PaymentCaptureV1, error) {
				return lite.PaymentCaptureV1{ChargeID: uuid.Max, AccountID: uuid.Max}, nil
			})
		if !errors.Is(err, idempotency.ErrInFlight) {
			t.Errorf("got %v, want ErrInFlight", err)
		}
	}
	send(store)
	w.exec("DELETE FROM job")
	send(interruptedStore{storetest.Of(store), func() {
		w.exec("DELETE FROM idempotency_key")
		send(store)
	}})
	w.await("SELECT count(*) FROM job", 1)
}

func TestShowMasksOnlyTheDetailOfADeclaredError(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "sqlite")
	ref := w.enqueue(events.PaymentCaptureV1{ChargeID: uuid.Max, AccountID: uuid.Max})
	for failure, public := range map[string]bool{
		string(events.ErrChargePayDeclined.WithDetail("secret").JobFailure()): true,
		`{"code":"secret","title":"declined"}`:                                false,
	} {
		w.exec("UPDATE job SET state = 'done', failure = '" + failure + "'")
		shown := servicetest.Command(t, servicetest.OnStore(w.store),
			"jobs show "+ref.ID.String())
		if strings.Contains(shown, "declined") != public || strings.Contains(shown, "secret") {
			t.Errorf("%s is shown as %s", failure, shown)
		}
	}
}
