package orders_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/outboxgen/outboxgen/examples/orders"
	"github.com/outboxgen/outboxgen/examples/orders/internal/events"
	"github.com/outboxgen/outboxgen/examples/orders/internal/shopdb"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

func TestRelayPublishesACommittedOrder(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	store := events.NewStore(openShop(t)) // one for each database
	shop := orders.NewShop(store)
	check(store.Atomically(ctx, func(ctx context.Context, tx pgx.Tx) error {
		return shop.PlaceOrder(ctx, tx, twoMugs())
	}))

	var broker outboxtest.RecordingPublisher
	if n := relayOnce(ctx, store, &broker).Published; n != 1 {
		t.Fatalf("published %d events, want 1", n)
	}
	m := broker.Messages()[0]
	got := m.TypeName() + " from " + m.Source + " on " + m.Topic
	if want := "order.placed@1 from shop/orders on shop.orders"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestRedeliveredOrderReservesStockOnce(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), openShop(t)
	store := events.NewStore(pool)
	message := placeAndPublish(ctx, pool, store)

	inventory := events.NewInventory(store, orders.Inventory{})
	for _, want := range []string{"applied", "duplicate"} {
		// A subscriber calls Handle, and acknowledges the message if err is nil.
		outcome, err := inventory.Handle(ctx, message)
		check(err)
		mugs, err := shopdb.New(pool).GetStock(ctx, "mug")
		check(err)
		if outcome.String() != want || mugs != 8 {
			t.Errorf("got %s and %d mugs, want %s and 8", outcome, mugs, want)
		}
	}
}

func TestDeadLetterIsPublishedAfterAReplay(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	store := events.NewStore(openShop(t))
	shop := orders.NewShop(store)
	check(store.Atomically(ctx, func(ctx context.Context, tx pgx.Tx) error {
		return shop.PlaceOrder(ctx, tx, twoMugs())
	}))

	relayOnce(ctx, store, &outboxtest.FaultyPublisher{
		Decide: func(*outbox.Message) outboxtest.Fault { return outboxtest.RefuseForGood },
	})
	list, err := store.ListDeadLetters(ctx, storage.ListDeadLettersParams{Limit: 10})
	check(err)
	dead := list.DeadLetters
	if len(dead) != 1 || dead[0].Attempts != 1 || dead[0].Error != "outboxtest: refused [cleaned]" {
		t.Fatalf("got dead letters %+v, want one that was refused once", dead)
	}

	_, err = store.ReplayDeadLetters(ctx,
		storage.ReplayDeadLettersParams{IDs: []storage.ID{dead[0].ID}})
	check(err)
	if n := relayOnce(ctx, store, &outboxtest.RecordingPublisher{}).Published; n != 1 {
		t.Errorf("published %d events, want 1", n)
	}
}
