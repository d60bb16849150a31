// Package eventstore says what the relay and the operators' commands need of a database, and has
// the values that they exchange with it. Those that programs name are in runtime/outbox/storage.
//
// Timestamps come from the database's clock; callers pass durations.
package eventstore
