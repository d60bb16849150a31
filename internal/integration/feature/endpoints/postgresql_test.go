//go:build servers

package endpoints_test

import (
	"cmp"
	"context"
	"database/sql"
	"net/http"
	"testing"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/internal/testenv/pgbouncerenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/storesuite"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func TestPostgreSQLConforms(t *testing.T) { conforms(t, createPostgreSQL) }
func TestPgBouncerConforms(t *testing.T)  { conforms(t, createPgBouncer) }

func conforms(t *testing.T, create func(*testing.T) (string, *sql.DB)) {
	t.Parallel()
	storesuite.TestIdempotency(t, func(t *testing.T) storesuite.KeyDatabase[pgx.Tx] {
		url, db := create(t)
		return storesuite.KeyDatabase[pgx.Tx]{
			DB: db, Exec: execPostgreSQL,
			NewStore: func() storage.Store { return postgresStore(t, url) },
		}
	})
}

func postgresStore(t *testing.T, url string) *events.Store {
	pool, err := pgxpool.New(t.Context(), url+"&pool_max_conns=3")
	must(t, err)
	t.Cleanup(pool.Close)
	return events.NewStore(pool)
}

// createPostgreSQL sets the strictest default isolation, on which nothing may depend.
func createPostgreSQL(t *testing.T) (string, *sql.DB) {
	d := postgresenv.Migrated(t, fixtures.Schema("postgresql/payments"))
	db := openDB(t, "pgx", d.URL)
	execute(t, db, chargeTable)
	execute(t, db, `ALTER DATABASE "`+d.Name+`" SET default_transaction_isolation = serializable`)
	return d.URL, db
}

func createPgBouncer(t *testing.T) (string, *sql.DB) {
	url, db := createPostgreSQL(t)
	return pgbouncerenv.New(t, url) + "&default_query_exec_mode=exec", db
}

func execPostgreSQL(ctx context.Context, tx pgx.Tx, statement string) error {
	_, err := tx.Exec(ctx, statement)
	return err
}

func connectPostgreSQL(url string, h hooks) (service, error) {
	pool, err := pgxpool.New(context.Background(), url)
	if err != nil {
		return service{}, err
	}
	store, api, mux := events.NewStore(pool), postgresAPI{hooks: h}, http.NewServeMux()
	mux.Handle("POST /charges", store.ChargeCreateHandler(api, account))
	mux.Handle("POST /payments", store.ChargePayHandler(api, account))
	return service{
		ServeMux: mux, store: store, queue: events.BillingQueue(api),
		endpoint: store.ChargeCreateMiddleware, close: pool.Close,
		commit: func(ctx context.Context) error {
			return events.ChargeCreateTxFrom(ctx).Commit(ctx)
		},
		write: func(ctx context.Context) error {
			tx := events.ChargeCreateTxFrom(ctx)
			_, err := api.ChargeCreate(ctx, tx, events.ChargeCreateRequest{})
			return err
		},
	}, nil
}

type postgresAPI struct {
	hooks
	events.BillingWorker // jobs that these tests do not enqueue
}

func (a postgresAPI) ChargeCreate(
	ctx context.Context, tx events.ChargeCreateTx, _ events.ChargeCreateRequest,
) (r events.ChargeCreateResponse, err error) {
	defer a.reached("handler")
	r.ID = uuid.New()
	if err = execPostgreSQL(ctx, tx.Tx, "INSERT INTO charge VALUES (1)"); err == nil {
		_, err = tx.EnqueueChargeCreatedV1(ctx, events.ChargeCreatedV1{ChargeID: r.ID})
	}
	return r, err
}

func (a postgresAPI) ChargePay(
	ctx context.Context, tx events.ChargePayTx, _ events.ChargePayRequest,
) (events.PaymentCaptureV1, error) {
	r, err := a.ChargeCreate(ctx, events.ChargeCreateTx(tx), events.ChargeCreateRequest{})
	return events.PaymentCaptureV1{ChargeID: r.ID, AccountID: uuid.New()}, err
}

func (a postgresAPI) RunPaymentCaptureV1(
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
