package eventstore

import (
	"encoding/json"

	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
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

// OrderingKeys returns the identities of those rows for which IsOrdered is true.
func OrderingKeys(rows []storage.Row) (keys []ordering.Key) {
	for n := range rows {
		r := &rows[n]
		if !IsOrdered(r) {
			continue
		}
		key := ordering.Key{Topic: r.Topic, Text: r.Key}
		if policy, _ := ParsePolicy(r.Policy); policy.Scope != "" {
			var headers map[string]string
			_ = json.Unmarshal(r.Headers, &headers) // a row may have none
			key.Tenant = ordering.Tenant(policy.Scope, headers)
		}
		keys = append(keys, key)
	}
	return keys
}
