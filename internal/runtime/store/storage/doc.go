// Package storage defines the interfaces between the runtime and a database. The stores in
// internal/runtime/store implement Store and Operator with sqlc queries. Package
// runtime/outbox/storage gives public names to the types that programs use.
//
// Timestamps come from the database's clock; callers pass durations.
package storage
