package precompiled

import (
	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/dialect"
	"github.com/outboxgen/outboxgen/internal/runtime/store/tables"
)

// withPlaceholders returns db with the names that the compiled code has.
func withPlaceholders(db catalogue.Database) catalogue.Database {
	names := tables.Placeholders
	db.Schema, db.Prefix = "", names.Outbox
	db.Prefixes = catalogue.Prefixes{
		Inbox: names.Inbox, Jobs: names.Jobs, Idempotency: names.Idempotency,
	}
	if dialect.Of(db.Engine).IsSystem != nil {
		db.Schema = names.Schema
	}
	return db
}

// DatabaseWith returns a database that has placeholder names and the given optional features.
func DatabaseWith(engine string, features tables.Features) catalogue.Database {
	db := catalogue.Database{Engine: engine, Erasable: true}
	db.Keep(catalogue.FeatureOutbox)
	db.Keep(catalogue.FeatureStores)
	for bit, name := range tables.FeatureNames {
		if features.Has(1 << bit) {
			db.Keep(catalogue.Feature(name))
		}
	}
	return withPlaceholders(db)
}

// Polled has every feature of a store whose relay polls.
const Polled = tables.Debezium - 1

// AllFeatures returns the features that an engine supports. Every smaller number is a subset.
func AllFeatures(engine string) tables.Features {
	if engine == "postgresql" {
		return Polled | tables.Debezium
	}
	return Polled
}
