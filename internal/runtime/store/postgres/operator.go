package postgres

import (
	"context"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
)

// These operations take one statement each.
var (
	findEvents = (*queries).FindEvents
	replayDead = (*queries).ReplayDead
	editDead   = (*queries).EditDead
)

type replayDeadParams = outboxdb.ReplayDeadParams

func nextAttempt(r *outboxdb.FindEventsRow) time.Time {
	if !r.Waits {
		return time.Time{}
	}
	return r.NextAt
}

func (s *Store) diagnose(ctx context.Context) ([]string, error) {
	return s.search.Diagnose(ctx, toInt(s.settings.Shards))
}

// MissingIndexes describes each index of schema.sql that does not exist.
func (s *Store) MissingIndexes(ctx context.Context) ([]string, error) {
	return adapter.MissingIndexes(ctx, s, s.settings.Tables.Indexes)
}

// protect takes the tables away from the roles of a public API.
func (s *Store) protect(ctx context.Context) error { return adapter.Protect(ctx, s) }

// SchemaTables lists the tables and views of schema.sql, for the runtime's checks.
func (s *Store) SchemaTables() []string { return slices.Clone(s.settings.Tables.Names) }

// SchemaFunctions lists the functions of schema.sql, for the runtime's checks.
func (s *Store) SchemaFunctions() []string { return slices.Clone(s.settings.Tables.Functions) }

// QuerySchema runs a statement of the runtime's checks of sequences and grants.
func (s *Store) QuerySchema(ctx context.Context, query string, args ...any) (text string, _ error) {
	err := planned{s.pool, ""}.QueryRow(ctx, query, args...).Scan(&text)
	return text, err
}
