// Package pgsqlstore is the store for PostgreSQL on database/sql.
//
// The package serves generated code, and is outside the compatibility promise.
package pgsqlstore

import (
	"database/sql"

	"github.com/outboxgen/outboxgen/internal/storedb"
	"github.com/outboxgen/outboxgen/internal/storedb/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/runtime/adapter"
	"github.com/outboxgen/outboxgen/runtime/adapter/migrator"
	"github.com/outboxgen/outboxgen/runtime/erase/erasestore"
	"github.com/outboxgen/outboxgen/runtime/internal/store/postgres"
)

// The parts of a store. Every store has an Outbox.
type (
	Outbox  = postgres.Outbox[*sql.Tx]
	Inbox   = postgres.Inbox[*sql.Tx]
	Jobs    = postgres.Jobs[*sql.Tx]
	Keys    = postgres.Keys[*sql.Tx]
	Eraser  = postgres.Eraser[*sql.Tx]
	Capture = postgres.Capture[*sql.Tx]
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
func New(c *postgres.Catalogue, pool *sql.DB, consumers int) *Outbox {
	return postgres.NewSQL(c, pool, consumers)
}

// Detached returns a store without a pool, for the enqueue methods of a handler's transaction.
func Detached(c *postgres.Catalogue) *Outbox { return postgres.DetachedSQL(c) }

// SetListenURL makes a store's listeners open their own connections.
func SetListenURL(s *Outbox, url string) { postgres.SetListenURL(s, url) }
