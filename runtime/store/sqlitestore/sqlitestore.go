// Package sqlitestore is the store for SQLite.
//
// The package serves generated code, and is outside the compatibility promise.
package sqlitestore

import (
	"database/sql"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/erasestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/migrator"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/tables"
)

type sqlTx = *sql.Tx

// The parts of a store whose transactions have type Tx. Every store has an Outbox.
type (
	Outbox[Tx sqlTx] = sqlite.Outbox[Tx]
	Inbox[Tx sqlTx]  = sqlite.Inbox[Tx]
	Jobs[Tx sqlTx]   = sqlite.Jobs[Tx]
	Keys[Tx sqlTx]   = sqlite.Keys[Tx]
	Eraser[Tx sqlTx] = sqlite.Eraser[Tx]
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
	InsertDelayedParams         = outboxdb.InsertDelayedParams
	InsertEventWithPolicyParams = outboxdb.InsertEventWithPolicyParams
	ClaimUnheldParams           = outboxdb.ClaimUnheldParams
	ClaimEventParams            = outboxdb.ClaimEventParams
	InsertJobParams             = outboxdb.InsertJobParams
	InsertKeyParams             = outboxdb.InsertKeyParams
)

// NewCatalogue returns what all the stores of a catalogue have in common.
func NewCatalogue(s Settings, q Queries) *sqlite.Catalogue { return sqlite.NewCatalogue(s, q) }

// AddErasable describes an event or job to package erase. Call it during initialisation.
func AddErasable(c *sqlite.Catalogue, e erasestore.Type) { sqlite.AddErasable(c, e) }

// New returns a store that uses pool.
func New(c *sqlite.Catalogue, pool *sql.DB) *Outbox[*sql.Tx] { return sqlite.New(c, pool) }

// Detached returns a store without a pool, which a zero generated Store uses.
func Detached(c *sqlite.Catalogue) *Outbox[*sql.Tx] { return sqlite.Detached(c) }
