//go:build servers

package endpoints_test

import (
	"cmp"
	"context"
	"database/sql"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/google/uuid"
	_ "modernc.org/sqlite"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/testutil/memdir"
	"github.com/outboxgen/outboxgen/internal/testutil/storesuite"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func TestSQLiteConforms(t *testing.T) {
	t.Parallel()
	storesuite.TestIdempotency(t, func(t *testing.T) storesuite.KeyDatabase[*sql.Tx] {
		url, db := createSQLite(t)
		return storesuite.KeyDatabase[*sql.Tx]{
			DB: db, Exec: execSQLite, SingleWriter: true,
			NewStore: func() storage.Store {
				return events.NewStore(openDB(t, "sqlite", url))
			},
		}
	})
}

func openDB(t *testing.T, driver, url string) *sql.DB {
	db, err := sql.Open(driver, url)
	must(t, err)
	db.SetMaxOpenConns(3)
	db.SetMaxIdleConns(3)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func createSQLite(t *testing.T) (string, *sql.DB) {
	url := "file:" + filepath.Join(memdir.New(t), "test.db") + "?_txlock=immediate" +
		"&_pragma=busy_timeout(60000)&_pragma=journal_mode(wal)&_pragma=synchronous(full)"
	db := openDB(t, "sqlite", url)
	execute(t, db, fixtures.Schema("sqlite/payments"))
	execute(t, db, chargeTable)
	return url, db
}

func execSQLite(ctx context.Context, tx *sql.Tx, statement string) error {
	_, err := tx.ExecContext(ctx, statement)
	return err
}

func connectSQLite(url string, h hooks) (service, error) {
	pool, err := sql.Open("sqlite", url)
	if err != nil {
		return service{}, err
	}
	pool.SetMaxOpenConns(4)
	store, api, mux := events.NewStore(pool), sqliteAPI{hooks: h}, http.NewServeMux()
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

type sqliteAPI struct {
	hooks
	events.BillingWorker // jobs that these tests do not enqueue
}

func (a sqliteAPI) ChargeCreate(
	ctx context.Context, tx events.ChargeCreateTx, _ events.ChargeCreateRequest,
) (r events.ChargeCreateResponse, err error) {
	defer a.reached("handler")
	r.ID = uuid.New()
	if err = execSQLite(ctx, tx.Tx, "INSERT INTO charge VALUES (1)"); err == nil {
		_, err = tx.EnqueueChargeCreatedV1(ctx, events.ChargeCreatedV1{ChargeID: r.ID})
	}
	return r, err
}

func (a sqliteAPI) ChargePay(
	ctx context.Context, tx events.ChargePayTx, _ events.ChargePayRequest,
) (events.PaymentCaptureV1, error) {
	r, err := a.ChargeCreate(ctx, events.ChargeCreateTx(tx), events.ChargeCreateRequest{})
	return events.PaymentCaptureV1{ChargeID: r.ID, AccountID: uuid.New()}, err
}

func (a sqliteAPI) RunPaymentCaptureV1(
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
