package storage

import (
	"time"
)

// TxOptions describe a transaction. The zero value is for the store's own bookkeeping.
type TxOptions struct {
	// Owner is "(jobs)", "(endpoints)" or the name of a consumer. Owners share the pool.
	Owner string
	// Retry marks a handler that has failed for some time, and may hang.
	Retry bool
	// Isolation defaults to the database's level, or to read_committed if there is no owner.
	Isolation string
	// Idle is the silence after which the server ends the transaction. It defaults to a little more
	// than the time until the context's deadline.
	Idle time.Duration
	// Repeatable allows the handler to be called again after a serialisation failure.
	Repeatable bool
	// Set marks the transaction of a set handler.
	Set bool
	// Settings lists the custom settings that the pool's hooks set. It is nil if they are unknown.
	Settings []string
	// Queue is the name of a job's queue, which has its own share of the pool.
	Queue string
}
