// Package mysqlstore is the store for MySQL and MariaDB.
//
// The package serves generated code, and is outside the compatibility promise.
package mysqlstore

import (
	"database/sql"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/erasestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/migrator"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/tables"
)

type sqlTx = *sql.Tx

// The parts of a store whose transactions have type Tx. Every store has an Outbox.
type (
	Outbox[Tx sqlTx] = mysql.Outbox[Tx]
	Inbox[Tx sqlTx]  = mysql.Inbox[Tx]
	Jobs[Tx sqlTx]   = mysql.Jobs[Tx]
	Keys[Tx sqlTx]   = mysql.Keys[Tx]
	Eraser[Tx sqlTx] = mysql.Eraser[Tx]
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
	InsertJobsParams            = outboxdb.InsertJobsParams
)

// NewCatalogue returns what all the stores of a catalogue have in common.
func NewCatalogue(s Settings, q Queries) *mysql.Catalogue { return mysql.NewCatalogue(s, q) }

// AddErasable describes an event or job to package erase. Call it during initialisation.
func AddErasable(c *mysql.Catalogue, e erasestore.Type) { mysql.AddErasable(c, e) }

// New returns a store that uses pool. Consumers is the number of the catalogue's consumers.
func New(c *mysql.Catalogue, pool *sql.DB, consumers int) *Outbox[*sql.Tx] {
	return mysql.New(c, pool, consumers)
}

// Detached returns a store without a pool, which a zero generated Store uses.
func Detached(c *mysql.Catalogue) *Outbox[*sql.Tx] { return mysql.Detached(c) }
