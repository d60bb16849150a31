package eventstore

import (
	"context"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// ListEnqueuedParams are the parameters of Lister.ListEnqueued, which the functions of
// package outboxtest call.
type ListEnqueuedParams struct {
	Newest int // the number of newest events to examine
}

// ListEnqueuedResult lists events in enqueue order, followed by delayed events.
type ListEnqueuedResult struct{ Messages []storage.Message }

// Lister finds the events of a transaction, for a service's tests.
type Lister interface {
	// ListEnqueued returns the events that tx has enqueued. On an engine that cannot tell which
	// transaction wrote a row, it includes earlier pending events.
	ListEnqueued(ctx context.Context, tx any, p ListEnqueuedParams) (ListEnqueuedResult, error)
}
