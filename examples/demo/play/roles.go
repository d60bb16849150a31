package play

import (
	"context"
	"fmt"
	"os"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// The processes of the shop.
const (
	relayRole     = "relay"
	inventoryRole = "inventory"
)

// playRole runs one of the shop's roles in a child process until ctx is done.
func playRole(ctx context.Context, role string, engine Engine, broker Broker) error {
	client, err := broker.Connect(os.Getenv("BROKER_URL"))
	if err != nil {
		return err
	}
	defer client.Close()
	db, err := engine.Connect(ctx, os.Getenv("DATABASE_URL"))
	if err != nil {
		return err
	}
	defer db.Close()
	switch role {
	case relayRole:
		return runRelay(ctx, db, client)
	case inventoryRole:
		go outbox.ForwardWakeups(ctx, db.Store) // for the events that the handler emits
		return client.Subscribe(ctx, db.Inventory)
	default:
		return fmt.Errorf("there is no role %q", role)
	}
}

func runRelay(ctx context.Context, db *Connection, client Client) error {
	publisher, err := client.Publisher()
	if err != nil {
		return err
	}
	relay, err := outbox.NewRelay(db.Store, publisher,
		outbox.Config{Lease: Lease, MinRetryDelay: MinRetryDelay})
	if err != nil {
		return err
	}
	return relay.Run(ctx)
}
