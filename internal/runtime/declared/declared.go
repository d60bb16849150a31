// Package declared reads what a catalogue declares, from its generated store or from a handler.
// The types of those declarations belong to the engines, so package parts cannot name them.
package declared

import (
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/reconcile"
)

// Handlers returns the catalogue's handlers, unless the store is in memory.
func Handlers(store *parts.Store) (_ binding.Set, ok bool) {
	catalogue, ok := store.Catalogue.(interface{ DeclaredHandlers() binding.Set })
	if !ok {
		return binding.Set{}, false
	}
	return catalogue.DeclaredHandlers(), true
}

// Consumers returns the catalogue's consumers.
func Consumers(store *parts.Store) []binding.Consumer {
	handlers, _ := Handlers(store)
	return handlers.Consumers
}

// Reconciler returns the store with its catalogue's rules of reconciliation, or nil if it has none.
func Reconciler(store *parts.Store) reconcile.Store {
	catalogue, ok := store.Catalogue.(rules)
	if !ok {
		return nil
	}
	return struct {
		*parts.Store
		rules
	}{store, catalogue}
}

type rules interface{ ReconcileRules() []reconcile.Rule }
