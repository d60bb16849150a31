// Package upgrade tests PostgreSQL's migrations step by step: their locks, their order, and what
// the generated code does on tables that are too old or too new. Package install tests upgrades
// from earlier releases.
package upgrade

//go:generate go run github.com/outboxgen/outboxgen/cmd/outboxgen generate
