package tail

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/checkpoint"
)

const (
	// maxLossesInARow limits the resends to a broker that has shown no sign of an outage. Such a
	// broker gives wrong positions, or drops whatever it gets, and resending would never end.
	maxLossesInARow = 3
	// mistrustPause is how long the positions of such a broker are not read back.
	mistrustPause = time.Hour
)

// Loss describes the events that a broker has lost from the relay's shards.
type Loss struct {
	// Since is the time, by the database's clock, from which the shards' events may be lost.
	// Until is that of the last acknowledgement.
	Since, Until time.Time
	Flags        checkpoint.Flags
	// IsHopeless reports that the broker has also lost several resends.
	IsHopeless bool

	topic  *Topic
	fences map[int32]int64 // of the shards that have lost events
	row    row
}

// NeedsAttention reports whether a check has found the topic lost, or has dropped marks.
func (t *Topic) NeedsAttention() bool {
	t.tracker.mu.Lock()
	defer t.tracker.mu.Unlock()
	for _, s := range t.shards {
		if s.isUnsaved {
			return true
		}
	}
	return t.state == lost || t.isReplaced
}

// IsLost reports whether the topic waits for FindLoss.
func (t *Topic) IsLost() bool {
	t.tracker.mu.Lock()
	defer t.tracker.mu.Unlock()
	return t.state == lost
}

// Owned returns the shards that the tracker has. Call it before reading the rows for FindLoss.
func (r *Tracker) Owned() map[int32]int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.fences)
}

// FindLoss goes back through the stored entries of the owned shards, to the last ones whose marks
// the broker has. All acknowledged events of the topic must have been settled before the rows were
// read. The shards continue from those entries, and only the loss's tickets can publish until it
// ends.
func (t *Topic) FindLoss(
	ctx context.Context, owned map[int32]int64, rows []eventstore.Checkpoint,
) (*Loss, error) {
	history := checkpoint.Histories(rows)[t.Name]
	maps.DeleteFunc(history, func(number int32, _ []checkpoint.Entry) bool {
		_, isOwned := owned[number]
		return !isOwned
	})

	loss := &Loss{topic: t, fences: map[int32]int64{}}
	results := map[checkpoint.Position]error{}
	for hasGoneBack := true; hasGoneBack; {
		if err := t.readNewest(ctx, history, results); err != nil {
			return nil, err
		}
		hasGoneBack = false
		for number, entries := range history {
			if len(entries) > 0 && isLost(entries[0], results) {
				loss.add(entries[0], owned[number])
				history[number], hasGoneBack = entries[1:], true
			}
		}
	}

	t.AwaitCheck(ctx) // which may have read marks that are about to be dropped
	t.tracker.mu.Lock()
	defer t.tracker.mu.Unlock()
	t.rewind(owned, history)
	loss.row = newRow(t.Name, loss.Since)
	loss.IsHopeless = t.lossesInARow >= maxLossesInARow
	if t.lossesInARow++; loss.IsHopeless {
		t.trustedUntil = time.Now().Add(mistrustPause)
	}
	return loss, nil
}

// readNewest adds the marks of each shard's first entry to results. It reads a few at a time, so
// that each call of ReadBack ends within its time.
func (t *Topic) readNewest(
	ctx context.Context, history checkpoint.History, results map[checkpoint.Position]error,
) error {
	var unread []checkpoint.Position
	for _, entries := range history {
		if len(entries) == 0 || entries[0].Flags&checkpoint.Lost != 0 {
			continue
		}
		for _, m := range entries[0].Marks {
			if _, wasRead := results[m.Position]; !wasRead {
				unread = append(unread, m.Position)
			}
		}
	}

	for some := range slices.Chunk(unread, 32) {
		for at, err := range t.readBack(ctx, some) {
			if !isAccountedFor(err) && !errors.Is(err, ErrLost) && !errors.Is(err, ErrReplaced) {
				return cmp.Or(ctx.Err(), err)
			}
			results[at] = err
		}
	}
	return nil
}

func isLost(e checkpoint.Entry, results map[checkpoint.Position]error) bool {
	isMissing := func(m checkpoint.Mark) bool { return errors.Is(results[m.Position], ErrLost) }
	return e.Flags&checkpoint.Lost != 0 || slices.ContainsFunc(e.Marks, isMissing)
}

// rewind continues the shards from their first entries. The caller holds the lock.
func (t *Topic) rewind(owned map[int32]int64, history checkpoint.History) {
	for number, fence := range owned {
		if !t.tracker.owns(number, fence) {
			continue
		}
		delete(t.shards, number)
		if entries := history[number]; len(entries) > 0 {
			t.inherit(entries[0])
		}
	}

	t.era = newEra()
	t.row = row{} // its entries have lost marks
	t.state = resending
	for _, s := range t.shards {
		if s.isLost { // the shard was taken during the search
			t.hold()
		}
	}
}

func (l *Loss) add(e checkpoint.Entry, fence int64) {
	l.fences[e.Shard] = fence
	l.Flags |= e.Flags &^ checkpoint.Lost
	if l.Since.IsZero() || e.BeganAt.Before(l.Since) {
		l.Since = e.BeganAt
	}
	if e.Until.After(l.Until) {
		l.Until = e.Until
	}
}

// IsEmpty reports whether the broker has all the settled events of the relay's shards.
func (l *Loss) IsEmpty() bool { return len(l.fences) == 0 }

// Concerns reports whether a shard has lost events.
func (l *Loss) Concerns(shard int32) bool {
	_, found := l.fences[shard]
	return found
}

// Begin returns a ticket for some of the lost events.
func (l *Loss) Begin() *Ticket { return &Ticket{topic: l.topic, isResend: true} }

// Checkpoint returns the row that records the loss. Save it with the flag checkpoint.Lost before
// the first event is resent, and without the flag after the last.
func (l *Loss) Checkpoint(flags checkpoint.Flags) eventstore.Checkpoint {
	t := l.topic
	t.tracker.mu.Lock()
	defer t.tracker.mu.Unlock()
	for number, fence := range l.fences {
		if !t.tracker.owns(number, fence) {
			continue
		}
		if t.shards[number] == nil {
			t.shards[number] = new(shard)
		}
		e := t.entryOf(number, l.Flags|flags)
		if l.Until.After(e.Until) {
			e.Until = l.Until
		}
		l.row.entries[number] = e
	}
	return l.row.encode()
}

// End lets the topic continue, unless it has lost events again.
func (l *Loss) End() {
	l.topic.tracker.mu.Lock()
	defer l.topic.tracker.mu.Unlock()
	if l.topic.state == resending {
		l.topic.state = open
	}
}
