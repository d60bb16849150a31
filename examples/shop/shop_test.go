package shop

import (
	"context"
	"database/sql"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/examples/shop/internal/events"
	"github.com/outboxgen/outboxgen/runtime/idempotency/idempotencytest"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	"github.com/outboxgen/outboxgen/runtime/service/servicetest"
)

// begin returns a transaction that is rolled back when the test ends.
func begin(t *testing.T, db *sql.DB) *sql.Tx {
	tx, err := db.Begin()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tx.Rollback() })
	return tx
}

func TestPlaceOrderEnqueuesItsEvent(t *testing.T) {
	db := openDatabase(t)
	store := events.NewStore(db)
	tx := begin(t, db) // rolled back when the test ends

	order := events.OrderPlacedV1{OrderID: uuid.New(), Article: "mug", Quantity: 2}
	if err := PlaceOrder(outboxtest.InTx(t, store, tx), store, order); err != nil {
		t.Fatal(err)
	}

	outboxtest.RequireEnqueued(t, store, tx, order)
	outboxtest.RequireNotEnqueued(t, store, tx, events.OrderExpiredV1{})
}

func TestPlaceOrderCommitsItsEvent(t *testing.T) {
	store := events.NewStore(openDatabase(t))
	order := orderOfMugs(2)
	if err := PlaceOrder(t.Context(), store, order); err != nil {
		t.Fatal(err)
	}

	outboxtest.RequirePublished(t, store, order)
}

func TestPlaceOrderShipsOnce(t *testing.T) {
	db := openDatabase(t)
	store := events.NewStore(db)
	outboxtest.FailOnTransactionWarnings(t, store)
	outboxtest.FailOnSeparateEnqueues(t, store)
	if err := PlaceOrder(t.Context(), store, orderOfMugs(2)); err != nil {
		t.Fatal(err)
	}

	options := servicetest.Options{Skip: 24 * time.Hour, Seed: 1}
	result := servicetest.Run(t, store, handlers(store, provider).Bind, options)

	if n := queryInt(db, "SELECT count(*) FROM shipments"); n != 1 || result.Dead != 0 {
		t.Errorf("got %d shipments and %d dead, want 1 and 0", n, result.Dead)
	}
}

func TestInventoryAnnouncesReservation(t *testing.T) {
	db := openDatabase(t)
	store := events.NewStore(db)
	tx := begin(t, db)

	order := orderOfMugs(2)
	handling := events.InventoryTx{Tx: tx, Message: outboxtest.Message(t, order)}
	err := inventory{}.HandleOrderPlacedV1(outboxtest.InTx(t, store, tx), handling, order)
	if err != nil {
		t.Fatal(err)
	}

	outboxtest.RequireEnqueued(t, store, tx, events.StockReservedV1{OrderID: order.OrderID})
}

// Code that runs no statements, for example because its repository is mocked, needs no database.
func TestEnqueueWithoutDatabase(t *testing.T) {
	store := new(events.Store)
	recording := outboxtest.WithoutDatabase(t, store)

	order := orderOfMugs(2)
	err := store.Atomically(t.Context(), func(ctx context.Context, tx *sql.Tx) error {
		_, err := store.EnqueueOrderPlacedV1(ctx, tx, order)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	recording.RequireEnqueued(order)
}

func TestInventoryReservesOnce(t *testing.T) {
	outboxtest.TestConsumer(t, func(t *testing.T) outboxtest.Consumer[*sql.Tx] {
		db := openDatabase(t) // a new database for each check
		store := events.NewStore(db)
		return outboxtest.Consumer[*sql.Tx]{
			Store:   store,
			Inbox:   events.NewInventory(store, inventory{}),
			Message: outboxtest.Message(t, orderOfMugs(2)),
			Effects: func() any { return queryInt(db, "SELECT free FROM stock") },
		}
	})
}

func TestSalesCountsEveryOrderOfASet(t *testing.T) {
	one, two := orderOfMugs(1), orderOfMugs(2) // both change the same row
	outboxtest.TestSet(t, func() outboxtest.Consumer[*sql.Tx] {
		db := openDatabase(t)
		store := events.NewStore(db)
		return outboxtest.Consumer[*sql.Tx]{
			Store:   store,
			Inbox:   events.NewSales(store, sales{}),
			Set:     []*outbox.Message{outboxtest.Message(t, one), outboxtest.Message(t, two)},
			Effects: func() any { return queryInt(db, "SELECT sold FROM stock") },
		}
	})
}

func TestDelayedCaptureAnnouncesCharge(t *testing.T) {
	db := openDatabase(t)
	store := events.NewStore(db)
	tx := begin(t, db)
	args := events.PaymentCaptureV1{ChargeID: uuid.New(), Amount: 990}
	_, err := store.EnqueuePaymentCaptureV1(t.Context(), tx, args, jobs.After(time.Hour))
	if err != nil {
		t.Fatal(err)
	}

	jobstest.RequireEnqueued(t, store, tx, args)
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	jobstest.MakeDue(t, store) // skips delays and backoff
	jobstest.Drain(t, store, events.BillingQueue(billing{provider}))

	outboxtest.RequirePublished(t, store, events.ChargeCapturedV1{ChargeID: args.ChargeID})
}

func TestRepeatedRequestIsReplayed(t *testing.T) {
	store := events.NewStore(openDatabase(t))
	handler := events.NewHandler(store, api{store}, accountOf)

	request := idempotencytest.NewRequest("POST", "/orders", `{"article": "mug", "quantity": 2}`)
	response := idempotencytest.RequireReplayed(t, handler, request)
	if response.Code != http.StatusCreated {
		t.Errorf("got status %d, want 201", response.Code)
	}
}

func TestClientThatLosesAResponseOrdersOnce(t *testing.T) {
	db := openDatabase(t)
	store := events.NewStore(db)
	server := httptest.NewTestServer(t, events.NewHandler(store, api{store}, accountOf))
	lossy := idempotencytest.LoseResponses(server.Client().Transport, 1)

	client := events.NewClient(server.URL)
	client.HTTP = &http.Client{Transport: lossy}
	request := events.OrderCreateRequest{Article: "mug", Quantity: 2}
	_, err := client.OrderCreate(t.Context(), request)

	if n := queryInt(db, "SELECT count(*) FROM orders"); n != 1 || err != nil {
		t.Errorf("got %d orders and the error %v, want one order", n, err)
	}
}

func TestLedgerClosesOnTheDayOfItsTick(t *testing.T) {
	db := openDatabase(t)
	store := events.NewStore(db)

	tick := time.Date(2026, time.June, 1, 0, 30, 0, 0, time.UTC)
	if _, err := jobs.RunSchedule(t.Context(), store, "ledger.close", tick); err != nil {
		t.Fatal(err)
	}
	servicetest.Run(t, store, handlers(store, nil).Bind, servicetest.Options{})

	n := queryInt(db, "SELECT count(*) FROM closings WHERE at LIKE '2026-06-01T02:30%'")
	if n != 1 {
		t.Errorf("got %d closings at 02:30 in Berlin, want 1", n)
	}
}
