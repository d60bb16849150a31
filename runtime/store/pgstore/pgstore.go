// Package pgstore is the store for PostgreSQL, on pgx or database/sql.
//
// The package serves generated code, and is outside the compatibility promise.
package pgstore

import (
	"context"
	"database/sql"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/erasestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/migrator"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/internal/runtime/store/tables"
)

// The parts of a store whose transactions have type Tx. Every store has an Outbox.
type (
	Outbox[Tx any]  = postgres.Outbox[Tx]
	Inbox[Tx any]   = postgres.Inbox[Tx]
	Jobs[Tx any]    = postgres.Jobs[Tx]
	Keys[Tx any]    = postgres.Keys[Tx]
	Eraser[Tx any]  = postgres.Eraser[Tx]
	Capture[Tx any] = postgres.Capture[Tx]
)

// The description of a catalogue.
type (
	Settings  = adapter.Settings
	Names     = tables.Names
	Tables    = adapter.Tables
	Migration = migrator.Step
)

// Queries has a function for each statement of a service's queries.sql, and DB is what they run
// on. Generated code converts their parameters to those of its own sqlc package, so it stops
// compiling if a statement and the runtime disagree.
type (
	Queries = outboxdb.Own
	DB      = outboxdb.DBTX

	InsertEventParams           = outboxdb.InsertEventParams
	InsertEventsParams          = outboxdb.InsertEventsParams
	InsertDelayedParams         = outboxdb.InsertDelayedParams
	InsertEventWithPolicyParams = outboxdb.InsertEventWithPolicyParams
	ClaimFreshParams            = outboxdb.ClaimFreshParams
	ClaimUnheldParams           = outboxdb.ClaimUnheldParams
	ClaimEventParams            = outboxdb.ClaimEventParams
	ClaimEventRow               = outboxdb.ClaimEventRow
	ClaimSetParams              = outboxdb.ClaimSetParams
	ClaimSetRow                 = outboxdb.ClaimSetRow
	RecordEventParams           = outboxdb.RecordEventParams
	InsertJobParams             = outboxdb.InsertJobParams
	InsertJobsParams            = outboxdb.InsertJobsParams
	InsertKeyParams             = outboxdb.InsertKeyParams
)

// NewCatalogue returns what all the stores of a catalogue have in common.
func NewCatalogue(s Settings, q Queries) *postgres.Catalogue { return postgres.NewCatalogue(s, q) }

// AddErasable describes an event or job to package erase. Call it during initialisation.
func AddErasable(c *postgres.Catalogue, e erasestore.Type) { postgres.AddErasable(c, e) }

// NewPgx returns a store on pgx. Consumers is the number of the catalogue's consumers.
func NewPgx(c *postgres.Catalogue, pool *pgxpool.Pool, consumers int) *Outbox[pgx.Tx] {
	return postgres.NewPgx(c, pool, consumers)
}

// New is like NewPgx, for database/sql.
func New(c *postgres.Catalogue, pool *sql.DB, consumers int) *Outbox[*sql.Tx] {
	return postgres.NewSQL(c, pool, consumers)
}

// DetachedPgx returns a store without a pool, which a zero generated Store uses.
func DetachedPgx(c *postgres.Catalogue) *Outbox[pgx.Tx] { return postgres.DetachedPgx(c) }

// Detached is like DetachedPgx, for database/sql.
func Detached(c *postgres.Catalogue) *Outbox[*sql.Tx] { return postgres.DetachedSQL(c) }

// Queue returns a function that adds the inserts of encoded events to a batch, and wakes the relay.
func Queue(s *Outbox[pgx.Tx]) func(context.Context, *pgx.Batch, []storage.Row) error {
	return func(ctx context.Context, batch *pgx.Batch, rows []storage.Row) error {
		postgres.QueueEvents(ctx, s.Store, batch, rows)
		return nil
	}
}

// SetListenURL makes a store's listeners open their own connections.
func SetListenURL(s *Outbox[*sql.Tx], url string) { postgres.SetListenURL(s, url) }
