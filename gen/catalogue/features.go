package catalogue

import "slices"

// Feature is a group of tables with its own migrations.
type Feature string

// The features.
const (
	FeatureOutbox    Feature = "outbox"    // every catalogue
	FeatureInbox     Feature = "inbox"     // consumers
	FeatureRetention Feature = "retention" // published events that stay readable

	FeatureJobs        Feature = "jobs"
	FeatureIdempotency Feature = "idempotency" // endpoints
	FeatureDebezium    Feature = "debezium"    // on PostgreSQL only

	FeatureStores Feature = "stores" // every catalogue, since any service can have several stores
)

// Features returns all features, in the order in which their tables are created.
func Features() []Feature {
	return []Feature{
		FeatureOutbox, FeatureInbox, FeatureRetention, FeatureJobs, FeatureIdempotency,
		FeatureDebezium, FeatureStores,
	}
}

// features returns the features that the catalogue uses.
func (c *Catalogue) features() []Feature {
	used := []Feature{FeatureOutbox}
	if len(c.Consumers) > 0 {
		used = append(used, FeatureInbox)
	}
	if c.Relay.Retention > 0 {
		used = append(used, FeatureRetention)
	}
	if len(c.Jobs) > 0 {
		used = append(used, FeatureJobs)
	}
	if len(c.Endpoints) > 0 {
		used = append(used, FeatureIdempotency)
	}
	if c.Relay.Debezium {
		used = append(used, FeatureDebezium)
	}
	return append(used, FeatureStores)
}

// Has reports whether the database has the tables of a feature.
func (d *Database) Has(f Feature) bool { return slices.Contains(d.Features, f) }

// Keep adds a feature that the catalogue no longer uses but whose tables still exist.
func (d *Database) Keep(kept Feature) {
	d.Features = slices.DeleteFunc(Features(), func(f Feature) bool {
		return f != kept && !d.Has(f)
	})
}
