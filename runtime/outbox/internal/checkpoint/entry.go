// Package checkpoint defines the contents of the table outbox_position. It does no I/O.
//
// A row belongs to one topic, and has an entry for each shard whose events were settled in the
// row's period. An entry says that the broker has all of the shard's events up to then, provided
// that it has the entry's positions. One row serves many shards so that a settle writes only once.
//
// No relay owns a row. A shard's entries are ordered by their fences, so those of a former owner
// never hide newer ones, and any relay may merge rows.
package checkpoint

import (
	"cmp"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// Position has the fields of outbox.BrokerPosition, which describes them.
type Position struct {
	Log           string
	Partition     int32
	Offset, Index uint64
	Checksum      uint32
}

// IsAfter reports whether p is later than another position in the same partition.
func (p Position) IsAfter(other Position) bool {
	return cmp.Or(cmp.Compare(p.Offset, other.Offset), cmp.Compare(p.Index, other.Index)) > 0
}

// Mark is an acknowledged position.
type Mark struct {
	Position
	// Era identifies a period in which the broker cannot have lost anything. If the broker has the
	// last mark of an era in some partition, it therefore has the earlier ones.
	Era uint64
}

// Entry describes the events of one shard and topic.
type Entry struct {
	Shard int32
	// Fence is that of the relay that wrote the entry, and Serial rises with each of its entries.
	Fence, Serial int64
	// Marks has the last mark of each partition and era.
	Marks []Mark
	// Until is the time of the last acknowledgement, by the relay's clock.
	Until time.Time
	Flags Flags

	// BeganAt is the time of the entry's row, which is not encoded with the entry.
	BeganAt time.Time
}

// Flags describe the events of an entry.
type Flags uint64

const (
	// Lost says that the events are known to be lost. Their marks are not read again, because a
	// relay that has resent only some events may have put the last one in its old position.
	Lost Flags = 1 << iota
	// Unretained says that some of the events were not retained.
	Unretained
	// Formatted says that some of the events were published in a form that their type defines.
	Formatted
)

func compareEntries(a, b Entry) int {
	return cmp.Or(cmp.Compare(a.Fence, b.Fence), cmp.Compare(a.Serial, b.Serial))
}

// History has the entries of each shard of a topic, with the newest first.
type History map[int32][]Entry

// Histories returns the history of each topic. It ignores rows that it cannot decode, which a later
// release may have written.
func Histories(rows []eventstore.Checkpoint) map[string]History {
	all := map[string]History{}
	for _, row := range rows {
		entries, _ := Decode(row.Positions)
		for _, e := range entries {
			if all[row.Topic] == nil {
				all[row.Topic] = History{}
			}
			e.BeganAt = row.BeganAt
			all[row.Topic][e.Shard] = append(all[row.Topic][e.Shard], e)
		}
	}

	for _, history := range all {
		for _, entries := range history {
			slices.SortFunc(entries, func(a, b Entry) int { return compareEntries(b, a) })
		}
	}
	return all
}
