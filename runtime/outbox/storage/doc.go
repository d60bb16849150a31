// Package storage defines the interfaces between the runtime and a database. Generated code
// implements Store and Operator with sqlc queries. Most applications only pass a store to
// outbox.NewRelay, or call the methods of Operator.
//
// Only generated code implements the interfaces. The methods of Store, and the names that only they
// use, are outside the compatibility promise.
//
// Timestamps come from the database's clock; callers pass durations.
package storage
