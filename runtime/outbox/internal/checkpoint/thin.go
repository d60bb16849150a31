package checkpoint

import (
	"maps"
	"slices"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// Thin merges neighbouring rows, so that a topic has a few dozen however long it is in use. A
// merged row's period is at most twice the time from its end to the newest row. A relay that goes
// back through the rows therefore resends at most about three times the period that was lost.
//
// Two relays may thin the same rows. Their results then overlap, and the next call merges them.
func Thin(rows []eventstore.Checkpoint) (changes eventstore.ReplaceCheckpointsParams) {
	byTopic := map[string][]eventstore.Checkpoint{}
	for _, row := range rows {
		if _, err := Decode(row.Positions); err == nil {
			byTopic[row.Topic] = append(byTopic[row.Topic], row)
		}
	}

	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		left := byTopic[topic]
		slices.SortFunc(left,
			func(a, b eventstore.Checkpoint) int { return a.BeganAt.Compare(b.BeganAt) })
		for len(left) > 0 {
			n := mergeable(left)
			if n > 1 {
				changes.Save = append(changes.Save, merge(left[:n]))
				changes.Delete = append(changes.Delete, left[:n]...)
			}
			left = left[n:]
		}
	}
	return changes
}

// mergeable returns how many of the oldest rows may become one. The rows are ordered by time.
func mergeable(rows []eventstore.Checkpoint) int {
	newest := rows[len(rows)-1].BeganAt
	n := 1
	for ; n+1 < len(rows); n++ {
		end := rows[n+1].BeganAt
		if end.Sub(rows[0].BeganAt) > 2*newest.Sub(end) {
			break
		}
	}
	return n
}

// merge returns a row with each shard's newest entry, which begins with the oldest row.
func merge(rows []eventstore.Checkpoint) eventstore.Checkpoint {
	history := Histories(rows)[rows[0].Topic]
	var merged []Entry
	for _, shard := range slices.Sorted(maps.Keys(history)) {
		newest := history[shard][0]
		for _, older := range history[shard][1:] {
			newest.Flags |= older.Flags &^ Lost
		}
		merged = append(merged, newest)
	}
	return eventstore.Checkpoint{
		ID: uuid.New(), Topic: rows[0].Topic, BeganAt: rows[0].BeganAt, Positions: Encode(merged),
	}
}
