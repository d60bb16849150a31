// Package store is the parent of the stores of the three engines. A store converts the runtime's
// values, and calls the queries of internal/runtime/store/tables. Generated code reaches it through
// the packages in runtime/store.
//
// # Parts
//
// A generated store embeds Outbox, and those of Inbox, Jobs, Keys, Eraser and Capture that its
// catalogue uses. The parts have the transaction's type as a parameter, because PostgreSQL's store
// serves both pgx and database/sql. Everything else belongs to Store.
//
// # Shared files
//
// Much of the conversion reads the same for every engine, but sqlc gives each engine its own
// structs, with its own types for ids, times, numbers and lists. A type parameter cannot name the
// fields of a struct, and an interface would need a second conversion for every query. Such code is
// therefore written once and copied by go generate:
//
//	postgres/shared_*.go    to mysql and sqlite
//	sqlite/portable_*.go    to mysql
//
// The copies end in .gen.go. Decisions that need no such struct belong in package adapter.
package store

//go:generate go run ./share
