package outbox

import (
	"context"

	"github.com/outboxgen/outboxgen/runtime/internal/relayed"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// publication is one attempt to publish a row. It implements relayed.Event.
type publication struct {
	worker
	session context.Context // outlasts the attempt
	item    *storage.Item
	owned   storage.Ownership
	offers  *relayed.Offers
}

func (p publication) send(ctx context.Context) error {
	return p.publisher.Publish(relayed.With(ctx, p), p.outgoing(p.item))
}

// WasTried implements relayed.Event.
func (p publication) WasTried() bool { return p.item.Attempts > 0 }

// Offers is for the local transport.
func (p publication) Offers() *relayed.Offers { return p.offers }
