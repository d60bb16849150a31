package shop

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/examples/shop/internal/events"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxlocal "github.com/outboxgen/outboxgen/runtime/publish/local"
)

// A message that is delivered twice has its effect, and emits its event, once.
func Example_consume() {
	ctx := context.Background()
	db, remove := newDatabase()
	defer remove()
	store := events.NewStore(db)

	check(PlaceOrder(ctx, store, orderOfMugs(2)))
	messages := publish(ctx, store)

	consumer := events.NewInventory(store, inventory{})
	for range 2 {
		outcome, err := consumer.Handle(ctx, &messages[0])
		check(err)
		fmt.Println(outcome)
	}

	publish(ctx, store)
	fmt.Println("free:", queryInt(db, "SELECT free FROM stock"))
	// Output:
	// published order.placed
	// applied
	// duplicate
	// published stock.reserved
	// free: 8
}

// After a permanent error, the message holds its key until an operator replays or discards it.
func Example_permanentError() {
	ctx := context.Background()
	db, remove := newDatabase()
	defer remove()
	store := events.NewStore(db)

	check(PlaceOrder(ctx, store, orderOfMugs(0)))
	messages := publish(ctx, store)

	_, err := events.NewInventory(store, inventory{}).Handle(ctx, &messages[0])
	fmt.Println("holds its key:", errors.Is(err, inbox.ErrBlocked))
	// Output:
	// published order.placed
	// holds its key: true
}

func Example_setHandler() {
	ctx := context.Background()
	db, remove := newDatabase()
	defer remove()
	store := events.NewStore(db)

	for range 3 {
		check(PlaceOrder(ctx, store, orderOfMugs(2)))
	}

	consumer := events.NewSales(store, sales{})
	publisher := outboxlocal.NewPublisher(outboxlocal.PublisherConfig{}, consumer)
	relay, err := outbox.NewRelay(store, publisher, outbox.Config{})
	check(err)
	_, err = relay.RunOnce(ctx)
	check(err)

	fmt.Println("sold:", queryInt(db, "SELECT sold FROM stock"))
	// Output: sold: 6
}

func Example_consumerMiddleware() {
	ctx := context.Background()
	db, remove := newDatabase()
	defer remove()
	store := events.NewStore(db)

	check(PlaceOrder(ctx, store, orderOfMugs(2)))
	messages := publish(ctx, store)

	report := func(ctx context.Context, m *outbox.Message, next func(context.Context) error) error {
		fmt.Println("handling", m.Type)
		return next(ctx)
	}
	consumer := events.NewShipping(store, shipping{}).Use(inbox.Timeout(10*time.Second), report)
	bound := handlers(store, provider).Bind(store)
	bound.Consumer("shipping").Inbox = consumer

	_, err := bound.Consumer("shipping").Inbox.Handle(ctx, &messages[0])
	check(err)
	// Output:
	// published order.placed
	// handling order.placed
}
