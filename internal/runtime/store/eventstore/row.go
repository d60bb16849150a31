package eventstore

import (
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// IDs returns the ids of rows.
func IDs(rows []storage.Row) []storage.ID {
	ids := make([]storage.ID, len(rows))
	for i := range rows {
		ids[i] = rows[i].ID
	}
	return ids
}

// IsOrdered reports whether an event takes its place in its key when its transaction commits. A
// delayed event that does not hold its key takes its place when it is due.
func IsOrdered(r *storage.Row) bool {
	waitsAside := r.Due.Delayed() && !r.Due.Holds
	if r.Key == "" || waitsAside {
		return false
	}
	policy, _ := ParsePolicy(r.Policy) // Encode has written it
	return !policy.Unordered
}
