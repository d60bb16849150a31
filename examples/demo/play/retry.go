package play

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"

	"github.com/outboxgen/outboxgen/runtime/idempotency"
)

// Payments is an idempotent endpoint on the shop's database engine.
type Payments struct {
	Middleware func(http.Handler) http.Handler
	// Charge inserts a charge in the middleware's transaction, and returns its number.
	Charge func(context.Context) (int, error)
	// Count returns the number of charges.
	Count func(context.Context) (int, error)
}

// Customer is the scope of the demo's requests.
func Customer(*http.Request) string { return "customer" }

func (p *Payments) charge(w http.ResponseWriter, r *http.Request) {
	number, err := p.Charge(r.Context())
	if err != nil {
		w.WriteHeader(http.StatusInternalServerError)
		return
	}
	fmt.Fprintf(w, `{"Number":%d}`, number)
}

func responseLost(ctx context.Context, w *world) error {
	p, err := w.shop.Payments(w.ctx)
	if err != nil {
		return err
	}
	var requests atomic.Int32
	endpoint := p.Middleware(http.HandlerFunc(p.charge))
	server := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		n := requests.Add(1)
		if endpoint.ServeHTTP(rw, r); n == 1 {
			w.say("The charge commits with its key. The connection breaks before the response.")
			panic(http.ErrAbortHandler)
		}
		w.say("The client retries with the same key, and gets Idempotency-Replayed: %s.",
			rw.Header().Get(idempotency.ReplayedHeader))
	}))
	defer server.Close()
	w.say("A client sends POST /charges with an Idempotency-Key.")
	got, err := idempotency.Call[struct{ Number int64 }](ctx,
		&idempotency.Client{BaseURL: server.URL},
		&idempotency.Endpoint{Method: http.MethodPost, Path: "/charges"},
		struct{ Cents int64 }{990})
	if err != nil {
		return err
	}
	charges, err := p.Count(ctx)
	if err != nil || charges != 1 || got.Number != 1 || requests.Load() != 2 {
		return fmt.Errorf("got charge %d of %d after %d requests and error %v, want 1 of 1 after 2",
			got.Number, charges, requests.Load(), err)
	}
	w.proved("the request arrived twice, and the customer was charged once")
	return nil
}
