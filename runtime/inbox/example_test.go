package inbox_test

import (
	"context"
	"fmt"
	"maps"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/meminbox"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// A broker delivers a message twice, and its effect happens once. With generated code, write
// events.NewStock(store, handler), and let package service call Handle.
func Example() {
	type orderPlaced struct {
		Quantity int64 `json:"quantity"`
	}
	reserve := func(_ context.Context, tx *warehouse, _ *outbox.Message, e orderPlaced) error {
		tx.reserved += e.Quantity
		return nil
	}

	store := &warehouseStore{committed: warehouse{handled: map[outbox.ID]bool{}}}
	stock := inbox.New("stock", store,
		map[string]inbox.Route[*warehouse]{"order.placed@1": inbox.RouteTo(reserve)})

	m := &outbox.Message{
		ID: uuid.New(), Type: "order.placed", Version: 1, Payload: []byte(`{"quantity":2}`),
	}
	for range 2 {
		outcome, err := stock.Handle(context.Background(), m)
		fmt.Println(outcome, err)
	}
	fmt.Println("reserved:", store.committed.reserved)

	// Output:
	// applied <nil>
	// duplicate <nil>
	// reserved: 2
}

// warehouse is the content of a database. A transaction works on a copy.
type warehouse struct {
	reserved int64
	handled  map[outbox.ID]bool
}

// warehouseStore stands in for a generated store. It runs one transaction at a time.
type warehouseStore struct {
	meminbox.Store
	committed warehouse
}

func (s *warehouseStore) Parts() storage.Parts {
	p := *parts.Of(&s.Store)
	p.Inbox = claims{&s.Store}
	return &p
}

func (s *warehouseStore) InTx(
	_ context.Context, p inboxstore.InTxParams[*warehouse],
) (inboxstore.InTxResult, error) {
	tx := warehouse{s.committed.reserved, maps.Clone(s.committed.handled)}
	err := p.Run(&tx)
	if err == nil {
		s.committed = tx
	}
	return inboxstore.InTxResult{}, err
}

type claims struct{ *meminbox.Store }

func (claims) Claim(
	_ context.Context, untyped any, p consumerstore.ClaimParams,
) (consumerstore.ClaimResult, error) {
	tx := untyped.(*warehouse)
	if tx.handled[p.Event] {
		return consumerstore.ClaimResult{Claim: consumerstore.ClaimDuplicate}, nil
	}
	tx.handled[p.Event] = true
	return consumerstore.ClaimResult{Claim: consumerstore.ClaimFresh}, nil
}
