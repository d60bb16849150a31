package service_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"

	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// An existing server embeds a service, and serves its endpoints and probes.
func Example() {
	s, err := service.New(service.Config{
		Store:    outboxtest.NewMemStore(1), // events.NewStore(pool)
		Handlers: shopHandlers,              // events.Handlers{API: api{}}.Bind(store)
	})
	if err != nil {
		log.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/orders", s.Endpoints())
	mux.Handle("/healthz", s.Probes())

	ctx, stop := context.WithCancel(context.Background())
	go func() {
		defer stop()
		response := httptest.NewRecorder()
		mux.ServeHTTP(response, httptest.NewRequest("POST", "/orders", nil))
		fmt.Println("status:", response.Code)
	}()
	fmt.Println("stopped:", s.Run(ctx))

	// Output:
	// status: 201
	// stopped: <nil>
}

// shopHandlers stands in for generated code.
var shopHandlers = binding.Set{Service: "shop/orders", Endpoints: &binding.Endpoints{
	Field: "API", Handled: true,
	Handler: func(*slog.Logger, metrics.Observer) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusCreated)
		})
	},
}}
