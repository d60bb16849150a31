package adapter

import (
	"context"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/internal/runtime/store/tables"
)

// Settings holds what a store needs to know of its catalogue.
type Settings struct {
	Service                  string
	Shards                   int
	Retention, DeadRetention time.Duration
	Names                    tables.Names
	Tables                   Tables

	// These say what the catalogue declares now. The tables of a removed feature remain.
	HasConsumers, HasJobs, HasEndpoints bool

	// Heartbeats is the topic of the Debezium connector's heartbeats.
	Heartbeats string
	// SweepExpiredKeys is idempotency.Sweep, which a service without that table does not import.
	SweepExpiredKeys func(context.Context, keystore.Sweeper) (int, error)
}

// Tables describes what the migrations create.
type Tables struct {
	Migrations string // the directory, or "" if the store applies them
	Versions   []storage.FeatureVersion
	Indexes    []string
	// Names lists the tables and views. Only PostgreSQL's store needs Names and Functions.
	Names, Functions []string
}

// Features returns the optional features that have tables.
func (t Tables) Features() (all tables.Features) {
	for _, v := range t.Versions {
		if bit := slices.Index(tables.FeatureNames, v.Feature); bit >= 0 {
			all |= 1 << bit
		}
	}
	return all
}

// Schema returns the table versions that the generated code needs.
func (s *Settings) Schema() storage.Schema {
	return storage.Schema{
		Service: s.Service, Migrations: s.Tables.Migrations, Features: s.Tables.Versions,
	}
}

// HasHandlers reports whether a service's handlers run in the store's transactions.
func (s *Settings) HasHandlers() bool {
	return s.HasConsumers || s.HasJobs || s.Tables.Features().Has(tables.Idempotency)
}

// CountOwners returns how many parties share the connections for handlers: each consumer, all jobs
// together, and all endpoints together.
func (s *Settings) CountOwners(consumers int) int {
	owners := consumers
	if s.HasJobs {
		owners++
	}
	if s.HasEndpoints {
		owners++
	}
	return owners
}
