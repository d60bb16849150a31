package play

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// The topics of the shop's events.
const (
	OrderTopic = "shop.orders"
	StockTopic = "shop.stock"
)

// Broker is a kind of broker.
type Broker struct {
	// Start starts an in-process broker with the shop's topics.
	Start func(ctx context.Context) (Server, error)
	// Connect connects a process of the shop.
	Connect func(url string) (Client, error)
}

// Server is a broker that runs in the demo's process.
type Server interface {
	Name() string
	// URL returns the address that the named process connects to.
	URL(process string) string
	// Stop stops the broker, which keeps its messages.
	Stop()
	Restart() error
	Close() error

	// Count returns how many messages a topic holds.
	Count(ctx context.Context, topic string) (int, error)
	// Unhandled returns how many orders the inventory has not acknowledged.
	Unhandled(ctx context.Context) (int, error)
	// Last returns the last n orders, the newest first.
	Last(ctx context.Context, n int) ([]Record, error)
	// Purge removes all orders.
	Purge(ctx context.Context) error

	// LoseAnswer disconnects the relay after the broker stores the next order but before it
	// responds, then closes the channel.
	LoseAnswer() <-chan struct{}
	// LoseAcknowledgement drops the inventory's next acknowledgement and disconnects it.
	LoseAcknowledgement() <-chan struct{}
	// Mend restores both connections.
	Mend()
	// Deduplication returns the broker's deduplication window and an explanation.
	Deduplication() (why string, window time.Duration)
}

// Record is a message as the broker keeps it.
type Record struct {
	EventID string // "" if it was published without the outbox
	Data    string
	Time    time.Time
}

// Client is a process's connection to the broker.
type Client interface {
	// Publish publishes an order without the outbox.
	Publish(ctx context.Context, data string) error
	// Publisher returns a publisher for the relay.
	Publisher() (outbox.Publisher, error)
	// Subscribe hands orders to the inventory until ctx ends.
	Subscribe(ctx context.Context, inventory inbox.Handler) error
	Close()
}
