//go:build servers

package endpoints_test

import (
	"cmp"
	"context"
	"database/sql"
	"net/http"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testutil/storesuite"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func TestMySQLConforms(t *testing.T) {
	t.Parallel()
	storesuite.TestIdempotency(t, func(t *testing.T) storesuite.KeyDatabase[*sql.Tx] {
		url, db := createMySQL(t)
		return storesuite.KeyDatabase[*sql.Tx]{
			DB: db, Exec: execMySQL,
			NewStore: func() storage.Store {
				return events.NewStore(openDB(t, "mysql", url))
			},
		}
	})
}

func createMySQL(t *testing.T) (string, *sql.DB) {
	dsn := mysqlenv.Migrated(t, fixtures.Schema("mysql/payments")+chargeTable).DSN
	return dsn, openDB(t, "mysql", dsn)
}

func execMySQL(ctx context.Context, tx *sql.Tx, statement string) error {
	_, err := tx.ExecContext(ctx, statement)
	return err
}

func connectMySQL(url string, h hooks) (service, error) {
	pool, err := sql.Open("mysql", url)
	if err != nil {
		return service{}, err
	}
	pool.SetMaxOpenConns(4)
	store, api, mux := events.NewStore(pool), mysqlAPI{hooks: h}, http.NewServeMux()
	mux.Handle("POST /charges", store.ChargeCreateHandler(api, account))
	mux.Handle("POST /payments", store.ChargePayHandler(api, account))
	return service{
		ServeMux: mux, store: store, queue: events.BillingQueue(api),
		endpoint: store.ChargeCreateMiddleware, close: func() { _ = pool.Close() },
		commit: func(ctx context.Context) error { return events.ChargeCreateTxFrom(ctx).Commit() },
		write: func(ctx context.Context) error {
			tx := events.ChargeCreateTxFrom(ctx)
			_, err := api.ChargeCreate(ctx, tx, events.ChargeCreateRequest{})
			return err
		},
	}, nil
}

type mysqlAPI struct {
	hooks
	events.BillingWorker // jobs that these tests do not enqueue
}

func (a mysqlAPI) ChargeCreate(
	ctx context.Context, tx events.ChargeCreateTx, _ events.ChargeCreateRequest,
) (r events.ChargeCreateResponse, err error) {
	defer a.reached("handler")
	r.ID = uuid.New()
	if err = execMySQL(ctx, tx.Tx, "INSERT INTO charge VALUES (1)"); err == nil {
		_, err = tx.EnqueueChargeCreatedV1(ctx, events.ChargeCreatedV1{ChargeID: r.ID})
	}
	return r, err
}

func (a mysqlAPI) ChargePay(
	ctx context.Context, tx events.ChargePayTx, _ events.ChargePayRequest,
) (events.PaymentCaptureV1, error) {
	r, err := a.ChargeCreate(ctx, events.ChargeCreateTx(tx), events.ChargeCreateRequest{})
	return events.PaymentCaptureV1{ChargeID: r.ID, AccountID: uuid.New()}, err
}

func (a mysqlAPI) RunPaymentCaptureV1(
	ctx context.Context, job events.PaymentCaptureJob, args events.PaymentCaptureV1,
) error {
	reference, refusal := a.capture(job.ID)
	defer a.reached("completed")
	return job.Complete(ctx, func(tx events.PaymentCaptureTx) (events.PaymentCaptureResult, error) {
		defer a.reached("completing")
		_, err := tx.EnqueueChargeCapturedV1(ctx, events.ChargeCapturedV1{ChargeID: args.ChargeID})
		return events.PaymentCaptureResult{Reference: reference}, cmp.Or(err, refusal)
	})
}
