package tables

// Features is a set of the optional groups of tables.
type Features uint8

// The features whose tables a database may lack.
const (
	Inbox Features = 1 << iota
	Retention
	Jobs
	Idempotency
	Debezium
)

// FeatureNames lists the features' names in outbox_schema, in the order of their bits.
var FeatureNames = []string{"inbox", "retention", "jobs", "idempotency", "debezium"}

// Has reports whether f includes all of the given features.
func (f Features) Has(wanted Features) bool { return f&wanted == wanted }
