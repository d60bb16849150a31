package eventstore

import "time"

// Purgeable is a kind of row that Operator.Purge can delete.
type Purgeable string

// The kinds of row that can be purged.
const (
	PurgePublished Purgeable = "published" // published events
	PurgeDead      Purgeable = "dead"      // dead letters that do not block a key
	PurgeActions   Purgeable = "actions"   // the audit log
)

// PurgeParams are the parameters of Operator.Purge.
type PurgeParams struct {
	What Purgeable
	// Before selects rows that were published, died or began before this time, by the database's
	// clock.
	Before time.Time
	Limit  int // the maximum number of rows to delete
	// CountOnly counts all matching rows instead of deleting them.
	CountOnly bool
}

// PurgeResult has the number of rows that were deleted, or counted.
type PurgeResult struct{ Rows int }
