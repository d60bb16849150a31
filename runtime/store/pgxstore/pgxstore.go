// Package pgxstore is the store for PostgreSQL on pgx.
//
// The package serves generated code, and is outside the compatibility promise.
package pgxstore

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/storedb"
	"github.com/outboxgen/outboxgen/internal/storedb/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/runtime/adapter"
	"github.com/outboxgen/outboxgen/runtime/adapter/migrator"
	"github.com/outboxgen/outboxgen/runtime/erase/erasestore"
	"github.com/outboxgen/outboxgen/runtime/internal/store/postgres"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// The parts of a store. Every store has an Outbox.
type (
	Outbox  = postgres.Outbox[pgx.Tx]
	Inbox   = postgres.Inbox[pgx.Tx]
	Jobs    = postgres.Jobs[pgx.Tx]
	Keys    = postgres.Keys[pgx.Tx]
	Eraser  = postgres.Eraser[pgx.Tx]
	Capture = postgres.Capture[pgx.Tx]
)

// The description of a catalogue.
type (
	Settings  = adapter.Settings
	Names     = storedb.Names
	Tables    = adapter.Tables
	Migration = migrator.Step
	Erasable  = erasestore.Type
	Subject   = erasestore.Subject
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
func AddErasable(c *postgres.Catalogue, e Erasable) { postgres.AddErasable(c, e) }

// New returns a store that uses pool. Consumers is the number of the catalogue's consumers.
func New(c *postgres.Catalogue, pool *pgxpool.Pool, consumers int) *Outbox {
	return postgres.NewPgx(c, pool, consumers)
}

// Detached returns a store without a pool, for the enqueue methods of a handler's transaction.
func Detached(c *postgres.Catalogue) *Outbox { return postgres.DetachedPgx(c) }

// QueueEvents adds the inserts of encoded events to batch, and wakes the relay.
func QueueEvents(ctx context.Context, s *Outbox, batch *pgx.Batch, rows []outbox.Row) {
	postgres.QueueEvents(ctx, s.Store, batch, rows)
}
