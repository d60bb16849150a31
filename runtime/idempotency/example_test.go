package idempotency_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
)

// A retry gets the stored response without reaching the handler. With generated code, write
// store.ChargeCreateMiddleware(accountOf) and events.ChargeCreateTxFrom(ctx).
func Example() {
	store := &ledgerStore{rows: map[string]keystore.Record{}}
	endpoint := &idempotency.Endpoint{Name: "charge.create"}
	accountOf := func(*http.Request) string { return "account-1" }

	once := idempotency.Middleware(store.parts(), endpoint, accountOf)
	handler := once(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		tx := idempotency.TxFrom[*ledger](r.Context(), endpoint)
		tx.charges++
		w.WriteHeader(http.StatusCreated)
	}))

	for _, body := range []string{"amount=10", "amount=10", "amount=99"} {
		r := httptest.NewRequest("POST", "/charges", strings.NewReader(body))
		r.Header.Set(idempotency.KeyHeader, "5d1c7c0e-3b0a-4f6e-9a57-0c2f6b1e8d44")
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		fmt.Println(body, w.Code, "charges:", store.charges)
	}
	// Output:
	// amount=10 201 charges: 1
	// amount=10 201 charges: 1
	// amount=99 422 charges: 1
}

type ledger struct{ charges int }

// ledgerStore stands in for a generated store. It serves one request at a time.
type ledgerStore struct {
	keystore.Store
	ledger
	rows map[string]keystore.Record
}

func (s *ledgerStore) parts() *parts.Store {
	return &parts.Store{
		Instance: eventstore.NewInstance(), Keys: s, Requests: new(keystore.Requests),
	}
}

func (s *ledgerStore) SweepKeys(context.Context, int) (int, error) { return 0, nil }

func (s *ledgerStore) ReadKey(_ context.Context, id []byte) (keystore.Record, error) {
	return s.rows[string(id)], nil
}

func (s *ledgerStore) ClaimKey(_ context.Context, p keystore.ClaimParams) error {
	tx := s.ledger
	return p.Run(keystore.Claim{
		Record: s.rows[string(p.ID)], Tx: &tx, Locked: true,
		Insert: func(r keystore.Record) (bool, error) {
			r.Live = true
			s.rows[string(p.ID)], s.ledger = r, tx
			return true, nil
		},
	})
}
