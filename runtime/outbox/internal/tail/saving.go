package tail

import (
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/checkpoint"
)

const (
	// rowPeriod is how long settles rewrite one row. A resend begins at the start of a row.
	rowPeriod = 10 * time.Second
	// rowsPerThinning is the number of new rows for each topic after which they are thinned.
	rowsPerThinning = 8
)

// row is a checkpoint that this relay writes.
type row struct {
	stored   eventstore.Checkpoint
	entries  map[int32]checkpoint.Entry
	openedAt time.Time
}

func newRow(topic string, beganAt time.Time) row {
	return row{
		stored:   eventstore.Checkpoint{ID: uuid.New(), Topic: topic, BeganAt: beganAt},
		entries:  map[int32]checkpoint.Entry{},
		openedAt: time.Now(),
	}
}

// encode returns the row's next revision.
func (r *row) encode() eventstore.Checkpoint {
	r.stored.Revision++
	r.stored.Positions = checkpoint.Encode(slices.Collect(maps.Values(r.entries)))
	return r.stored
}

// entryOf returns the next entry of an owned shard. The caller holds the lock.
func (t *Topic) entryOf(number int32, flags checkpoint.Flags) checkpoint.Entry {
	s := t.shards[number]
	e := checkpoint.Entry{
		Shard: number, Fence: t.tracker.fences[number], Serial: t.tracker.nextSerial(),
		Marks: make([]checkpoint.Mark, len(s.marks)), Until: s.until, Flags: flags,
	}
	for n, m := range s.marks {
		e.Marks[n] = m.Mark
	}
	return e
}

// Settled has the flags of the published events in a settle, by topic and shard.
type Settled map[string]map[int32]checkpoint.Flags

// Checkpoints returns the rows to save with a settle.
func (r *Tracker) Checkpoints(settled Settled) (rows []eventstore.Checkpoint) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(settled)) {
		if t := r.topics[name]; t != nil && len(t.shards) > 0 {
			rows = append(rows, t.save(settled[name]))
		}
	}
	return rows
}

// save puts the present marks of some shards in the topic's row. The caller holds the lock.
func (t *Topic) save(shards map[int32]checkpoint.Flags) eventstore.Checkpoint {
	if time.Since(t.row.openedAt) >= rowPeriod {
		t.row = newRow(t.Name, time.Time{})
		t.tracker.rows++
	}
	for number, flags := range shards {
		if t.shards[number] != nil {
			t.row.entries[number] = t.entryOf(number, flags|t.row.entries[number].Flags)
		}
	}
	return t.row.encode()
}

// IsCrowded reports whether the stored rows are due to be thinned, which the caller then does.
func (r *Tracker) IsCrowded() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.rows < rowsPerThinning*max(1, len(r.topics)) {
		return false
	}
	r.rows = 0
	return true
}

// TakeDropped returns a row if checks have dropped marks, so that the next owner of the shards does
// not read those. It also reports, once, that the topic was created again.
func (t *Topic) TakeDropped() (rows []eventstore.Checkpoint, isReplaced bool) {
	t.tracker.mu.Lock()
	defer t.tracker.mu.Unlock()
	r := newRow(t.Name, time.Time{})
	for number, s := range t.shards {
		if s.isUnsaved && t.state == open { // after a loss, the entries are needed as they are
			s.isUnsaved = false
			r.entries[number] = t.entryOf(number, 0)
		}
	}

	if len(r.entries) > 0 {
		rows = append(rows, r.encode())
		t.tracker.rows++
	}
	isReplaced, t.isReplaced = t.isReplaced, false
	return rows, isReplaced
}
