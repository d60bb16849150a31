package shop

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/examples/shop/internal/events"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
)

// A request that is repeated with the same key gets the stored response.
func Example_endpoint() {
	ctx := context.Background()
	db, remove := newDatabase()
	defer remove()
	store := events.NewStore(db)

	handler := events.NewHandler(store, api{store}, accountOf)

	postTwice(handler)
	publish(ctx, store)
	// Output:
	// 201
	// 201
	// published order.placed
}

// The generated client chooses a key for each call, and returns the catalogue's errors.
func Example_client() {
	ctx := context.Background()
	db, remove := newDatabase()
	defer remove()
	store := events.NewStore(db)

	server := httptest.NewServer(events.NewHandler(store, api{store}, accountOf))
	defer server.Close()

	const token = "from your login"
	client := events.NewClient(server.URL)
	client.Header = http.Header{"Authorization": {"Bearer " + token}}
	_, err := client.OrderCreate(ctx, events.OrderCreateRequest{Article: "mug", Quantity: 500})
	if errors.Is(err, events.ErrOrderCreateTooMany) {
		fmt.Println("too many mugs")
	}
	// Output: too many mugs
}

// Middleware makes an existing handler idempotent, if the handler writes through Atomically.
func Example_existingHandler() {
	ctx := context.Background()
	db, remove := newDatabase()
	defer remove()
	store := events.NewStore(db)

	create := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := PlaceOrder(r.Context(), store, orderOfMugs(2)); err != nil {
			http.Error(w, "cannot place the order", http.StatusInternalServerError)
			return
		}
		w.WriteHeader(http.StatusCreated)
	})
	mux := http.NewServeMux()
	once := store.OrderCreateMiddleware(accountOf)
	mux.Handle("POST /orders", once(create))

	postTwice(mux)
	publish(ctx, store)
	// Output:
	// 201
	// 201
	// published order.placed
}

func Example_anyTransport() {
	ctx := context.Background()
	db, remove := newDatabase()
	defer remove()
	store := events.NewStore(db)

	account, key, body := "guest", uuid.NewString(), []byte(`{"quantity": 2}`)
	for range 2 {
		request := idempotency.Request{Scope: account, Key: key, Content: idempotency.JSON(body)}
		response, err := store.DoOrderCreate(ctx, request,
			func(ctx context.Context, tx events.OrderCreateTx) ([]byte, error) {
				_, err := tx.EnqueueOrderPlacedV1(ctx, orderOfMugs(2))
				return []byte("placed"), err
			})
		check(err)
		fmt.Printf("%s, replayed: %t\n", response.Body, response.Replayed)
	}
	// Output:
	// placed, replayed: false
	// placed, replayed: true
}

// A goroutine joins the handler's transaction if that is still open, and otherwise begins its own.
func Example_backgroundWork() {
	ctx := context.Background()
	db, remove := newDatabase()
	defer remove()
	store := events.NewStore(db)

	done := make(chan error)
	addGift := func(ctx context.Context) { done <- PlaceOrder(ctx, store, orderOfMugs(1)) }
	content := idempotency.JSON([]byte("{}"))
	request := idempotency.Request{Scope: "guest", Key: uuid.NewString(), Content: content}
	_, err := store.DoOrderCreate(ctx, request,
		func(ctx context.Context, _ events.OrderCreateTx) ([]byte, error) {
			go addGift(context.WithoutCancel(ctx)) // calls store.Atomically
			return []byte("accepted"), nil
		})
	check(err)
	check(<-done)

	publish(ctx, store)
	// Output: published order.placed
}

// postTwice sends the same order twice with one key, and prints the status of each response.
func postTwice(handler http.Handler) {
	key := uuid.NewString()
	for range 2 {
		body := strings.NewReader(`{"article": "mug", "quantity": 2}`)
		request := httptest.NewRequest("POST", "/orders", body)
		request.Header.Set("Content-Type", "application/json")
		request.Header.Set("Idempotency-Key", key)
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, request)
		fmt.Println(response.Code)
	}
}
