package mysql_test

import (
	"context"
	"database/sql"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/examples/mysql"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/mysqltest"
)

func TestAnOrderDeliveredTwiceReservesStockOnce(t *testing.T) {
	t.Parallel()
	ctx, db := t.Context(), openShop(t)
	store := mysql.NewStore(db)
	check(t, store.Atomically(ctx, func(ctx context.Context, tx *sql.Tx) error {
		return mysql.PlaceOrder(ctx, store, tx, uuid.New())
	}))
	var broker outboxtest.RecordingPublisher
	relay, err := outbox.NewRelay(store, &broker, outbox.Config{})
	check(t, err)
	_, err = relay.RunOnce(ctx)
	check(t, err)
	messages := broker.Messages()
	if len(messages) != 1 {
		t.Fatalf("got %d messages, want 1", len(messages))
	}

	inventory := mysql.NewInventory(store)
	for range 2 {
		_, err := inventory.Handle(ctx, &messages[0])
		check(t, err)
	}
	var mugs int
	check(t, db.QueryRowContext(ctx, "SELECT available FROM stock").Scan(&mugs))
	if mugs != 9 {
		t.Errorf("got %d mugs, want 9", mugs)
	}
}

func TestARetriedRequestIsChargedOnce(t *testing.T) {
	t.Parallel()
	customer := func(*http.Request) string { return "ann" }
	endpoint := mysql.NewStore(openShop(t)).ChargeCreateMiddleware(customer)(
		http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			number, err := mysql.Charge(r.Context())
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			fmt.Fprint(w, "charge ", number)
		}))
	key := uuid.NewString()
	for range 2 {
		request := httptest.NewRequest(http.MethodPost, "/charges", nil)
		request.Header.Set("Idempotency-Key", key)
		response := httptest.NewRecorder()
		endpoint.ServeHTTP(response, request)
		if got := response.Body.String(); got != "charge 1" {
			t.Errorf("got %q, want %q", got, "charge 1")
		}
	}
}

// openShop returns a new database with ten mugs in stock.
func openShop(t *testing.T) *sql.DB {
	t.Helper()
	dsn := mysqltest.DSN(t, "multiStatements=true")
	check(t, mysql.Migrate(t.Context(), dsn))
	db, err := sql.Open("mysql", dsn)
	check(t, err)
	t.Cleanup(func() { _ = db.Close() })
	_, err = db.ExecContext(t.Context(), "INSERT INTO stock (sku, available) VALUES ('mug', 10)")
	check(t, err)
	return db
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
