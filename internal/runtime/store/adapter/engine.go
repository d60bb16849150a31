package adapter

import (
	"github.com/outboxgen/outboxgen/internal/runtime/doorbell"
	"github.com/outboxgen/outboxgen/internal/runtime/fault"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// SetEngine records the engine of a new store, as the catalogue spells it. Only the errors of that
// engine's drivers can then count as failures of the store's server.
func SetEngine(bell *storage.Doorbell, engine string) {
	(*doorbell.Bell)(bell).Judge().Engine = fault.Engine(engine)
}

// Describe tells the doorbell of a new store about the store's engine, pool and service.
func Describe[P any](bell *storage.Doorbell, engine string, pool *P, service string) {
	SetEngine(bell, engine)
	NameWakeups(bell)
	SetPool(bell, pool, service)
}
