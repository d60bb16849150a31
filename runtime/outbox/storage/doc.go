// Package storage defines the interfaces between the runtime and a database. Generated code
// implements Store and Operator with sqlc queries, and conformance.TestStore tests implementations.
// Most applications only pass a store to outbox.NewRelay.
//
// The interfaces are extensible: parameter and result structs may gain fields, and every
// implementation embeds BaseStore, which provides defaults for new methods. Signatures never
// change, so committed code compiles against later runtimes of the same major version.
//
// Timestamps come from the database's clock; callers pass durations.
package storage
