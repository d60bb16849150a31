// Package bench holds the schemas that the benchmarks run on. The generated stores are in
// internal/fixtures, and the command is ./cmd/bench.
package bench

import "github.com/outboxgen/outboxgen/internal/fixtures"

var (
	// Migration creates the PostgreSQL tables.
	Migration = fixtures.Schema("postgresql/plain")
	// RetainedMigration creates those of the store that retains published events.
	RetainedMigration = fixtures.Schema("postgresql/prefixed")
	// SQLiteMigration creates the SQLite tables.
	SQLiteMigration = fixtures.Schema("sqlite/plain")
)
