package outboxtest

import (
	"context"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/enclosing"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// InTx returns the test's context, with tx as the transaction that store.Atomically joins. Pass it
// to a handler that the test calls directly, or to any code whose writes the test rolls back.
func InTx[Tx any](t testing.TB, store Store[Tx], tx Tx) context.Context {
	own := new(enclosing.Tx)
	own.Open(tx)
	t.Cleanup(enclosing.Watch(parts.Of(store).Instance, t.Log))
	return own.Context(t.Context(), enclosing.Handler{Store: parts.Of(store).Instance})
}

// FailOnTransactionWarnings fails the test if one of the store's handlers, or a function passed to
// its Atomically, does either of these things before the test ends:
//
//   - It calls Transact, or Atomically on another pool, even if it ignores the error.
//   - It enqueues through Atomically an event or job that is missing from the handler's emits.
//
// Without this call, InTx, TestConsumer, TestSet and jobstest.Drain only log such warnings.
func FailOnTransactionWarnings(t testing.TB, store storage.Store) {
	wants := func(message string) bool { return message != enclosing.SeparateEnqueue }
	t.Cleanup(enclosing.WatchSome(parts.Of(store).Instance, wants, t.Error))
}

// FailOnSeparateEnqueues fails the test if one of the store's handlers, or a function passed to its
// Atomically, tries to enqueue in another transaction, such as one that an ORM has begun. The
// enqueue fails in any case, but a handler may ignore its error.
func FailOnSeparateEnqueues(t testing.TB, store storage.Store) {
	wants := func(message string) bool { return message == enclosing.SeparateEnqueue }
	t.Cleanup(enclosing.WatchSome(parts.Of(store).Instance, wants, t.Error))
}
