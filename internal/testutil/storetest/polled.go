package storetest

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Polled is a store on SQLite that does not watch its file for commits. Watching takes a query
// every 2 ms, which would be most of the CPU time of a test with several replicas.
type Polled struct{ *Store }

// Parts implements storage.Store.
func (s Polled) Parts() storage.Parts { return s.ReplacedBy(s) }

// Listen implements eventstore.Relay.
func (Polled) Listen(context.Context, eventstore.ListenParams) (eventstore.ListenResult, error) {
	return eventstore.ListenResult{}, eventstore.ErrUnsupported
}
