package outboxtest

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/propagation"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Message returns the message that a broker would deliver for e. It has a new id unless
// outbox.WithID sets one, and the headers that outbox.WithHeader sets. Its Source is empty; the
// caller may set it. Message fails and stops the test if e is invalid.
func Message(t testing.TB, e outbox.Event, opts ...outbox.EnqueueOption) *outbox.Message {
	t.Helper()
	rows, err := outbox.Encode(t.Context(), 1, []outbox.Event{e}, opts...)
	if err != nil {
		t.Fatalf("outboxtest: invalid event: %v", err)
	}
	m, err := memstore.MessageOf(rows[0], time.Now())
	if err != nil {
		t.Fatalf("outboxtest: %v", err)
	}
	return new(consumerstore.MessageOf(m))
}

// ContextOf returns ctx with the headers of m, for a handler that the test calls directly. An inbox
// would give the handler only those headers that the catalogue propagates.
func ContextOf(ctx context.Context, m *outbox.Message) context.Context {
	return propagation.Only(ctx, slices.Collect(maps.Keys(m.Headers)), m.Headers)
}
