//go:build servers

package endpoints_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
)

// declining returns a queue whose payments die, and whose hook declines their requests.
func declining(t *testing.T, q jobs.Queue) jobs.Queue {
	return jobs.OnDead(jobstest.Dying[events.PaymentCaptureV1](t, q, errors.New("no provider")),
		func(context.Context, *sql.Tx, jobs.Info, events.PaymentCaptureV1, error) error {
			return events.ErrChargePayDeclined
		})
}

func TestAnswerOfADeadJobOutlastsDeadRetention(t *testing.T) {
	t.Parallel()
	url, db := createSQLite(t)
	s := connect(t, "sqlite", url, nil)
	server, key := httptest.NewServer(s), uuid.NewString()
	defer server.Close()
	equal(t, "first request", post(server.URL+"/payments", key, tenEuros).status, 409)
	s.queue.DeadRetention = 1
	for range 2 {
		jobstest.Drain(t, s.store, declining(t, s.queue))
		equal(t, "retry", post(server.URL+"/payments", key, tenEuros).status, 402)
		passHours(t, "sqlite", db, 23)
	}
}

func TestFinishAnswersAnyTransportWithTheJobsOutcome(t *testing.T) {
	t.Parallel()
	url, db := createSQLite(t)
	s := connect(t, "sqlite", url, func(uuid.UUID) (string, error) { return "paid", nil })
	pay := func(ctx context.Context, tx events.ChargePayTx) (events.PaymentCaptureV1, error) {
		return oneBill{}.ChargePay(ctx, tx, events.ChargePayRequest{})
	}
	finishWith := func(q jobs.Queue) (idempotency.Result, error) {
		r := idempotency.Request{Scope: "a", Key: uuid.NewString()}
		_, err := s.store.(*events.Store).FinishChargePay(t.Context(), r, pay)
		equal(t, "before the job", err, idempotency.ErrInFlight)
		jobstest.Drain(t, s.store, q)
		return s.store.(*events.Store).FinishChargePay(t.Context(), r, pay)
	}
	result, err := finishWith(s.queue)
	must(t, err)
	equal(t, "result", string(result.Body), `{"reference":"paid"}`)
	_, err = finishWith(declining(t, s.queue))
	equal(t, "declined", errors.Is(err, events.ErrChargePayDeclined), true)
	expectRows(t, db, 2, 1, 2)
}

func TestFinishAppliesItsOptions(t *testing.T) {
	t.Parallel()
	url, _ := createSQLite(t)
	s := connect(t, "sqlite", url, func(uuid.UUID) (string, error) { return "paid", nil })
	pay := func(ctx context.Context, tx events.ChargePayTx) (events.PaymentCaptureV1, error) {
		return oneBill{}.ChargePay(ctx, tx, events.ChargePayRequest{})
	}
	var seen outcomes
	store, observed := s.store.(*events.Store), idempotency.WithObserver(&seen)
	r := idempotency.Request{Scope: "a", Key: uuid.NewString()}

	_, err := store.FinishChargePay(t.Context(), r, pay, observed)
	equal(t, "before the job", err, idempotency.ErrInFlight)
	jobstest.Drain(t, s.store, s.queue)
	_, err = store.FinishChargePay(t.Context(), r, pay, observed)
	must(t, err)

	equal(t, "observed outcomes", fmt.Sprint(seen), "[in_flight replayed]")
}

func TestEndpointWithFinishCannotBeServedWithoutItsJob(t *testing.T) {
	t.Parallel()
	_, db := createSQLite(t)
	store := events.NewStore(db)
	for _, name := range []string{"ChargePayMiddleware", "DoChargePay"} {
		equal(t, "the store has "+name, reflect.ValueOf(store).MethodByName(name).IsValid(), false)
	}

	e := &idempotency.Endpoint{Name: "pay", Finish: true}
	_, err := idempotency.Do(t.Context(), store, e,
		idempotency.Request{Scope: "a", Key: uuid.NewString()},
		func(context.Context, *sql.Tx) ([]byte, error) { return nil, nil })
	equal(t, "Do names Finish", strings.Contains(fmt.Sprint(err), "Finish method"), true)

	defer func() { equal(t, "Middleware panics", recover() != nil, true) }()
	idempotency.Middleware(store, e, account)
}

func TestNilUUIDIsNoKeyInAnyForm(t *testing.T) {
	t.Parallel()
	_, db := createSQLite(t)
	store, none := events.NewStore(db), uuid.Nil.String()
	handle := func(context.Context, *sql.Tx) ([]byte, error) { return nil, nil }
	for _, e := range []idempotency.Endpoint{{}, {TextKey: true}, {OptionalKey: true}} {
		for _, key := range []string{none, "{" + none + "}", strings.ReplaceAll(none, "-", "")} {
			r := idempotency.Request{Scope: "a", Key: key}
			_, err := idempotency.Do(t.Context(), store, &e, r, handle)
			equal(t, key+" is refused", errors.Is(err, idempotency.ErrKey), true)
		}
	}
}
