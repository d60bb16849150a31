//go:build servers

package handlers_test

import (
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// storesMixedEntries passes entries that differ to each way that takes several. A store may send
// them in one statement, which must not give an entry the values of its neighbour.
func storesMixedEntries(w *world) {
	all := w.ways()
	for _, y := range all.events {
		switch y.takes {
		case anyEntries:
			w.checkMixed(y, differentEntries(), w.takeEvents)
		case versionsOfAFact:
			w.checkMixed(y, differentVersions(), w.takeEvents)
		}
	}
	for _, y := range all.jobs {
		if y.takes == anyEntries {
			w.checkMixed(y, differentEntries(), w.takeJobs)
		}
	}
}

// checkMixed compares each entry's row from a call of its own with its rows from longer calls. In
// those calls, every entry precedes and follows every other.
func (w *world) checkMixed(y way, entries []entry, take func() []stored) {
	take()
	alone := map[entry]stored{}
	for _, e := range entries {
		row := w.store(y, []entry{e}, take)[0]
		w.want(y.name+": the type and key of a single entry",
			fmt.Sprint(row.Name, row.Version, row.Key), fmt.Sprint(e.name, e.version, e.EventKey()))
		alone[e] = row
	}

	for _, call := range append(pairsOf(entries), entries) {
		if call[0] == call[1] { // the second would be a duplicate
			continue
		}
		var want []stored
		for _, e := range call {
			want = append(want, alone[e])
		}
		w.wantRows(y.name+" with mixed entries", w.store(y, call, take), want)
	}
}

// differentEntries returns an entry, and others that differ from it as little as a catalogue and
// the rules of an enqueue allow.
func differentEntries() (entries []entry) {
	key := uuid.New()
	for _, change := range []func(*entry){
		func(*entry) {},
		func(e *entry) { e.key = uuid.New() },
		func(e *entry) { e.name = "entry.changed" },
		// Store.Enqueue refuses two versions with one key.
		func(e *entry) { e.version, e.key = 2, uuid.New() },
		func(e *entry) { e.name, e.key, e.ordering = "entry.loose", uuid.Nil, outbox.OrderingNone },
		func(e *entry) {
			e.name, e.ordering, e.unique = "entry.sole", outbox.OrderingNone, "pending"
		},
		func(e *entry) {
			e.name, e.topic, e.ordering = "entry.moved", "elsewhere", outbox.OrderingStrict
			e.queue, e.priority, e.retention = "elsewhere", "high", time.Hour
		},
	} {
		e := newEntry(key)
		change(&e)
		entries = append(entries, e)
	}
	return entries
}

func differentVersions() []entry {
	key := uuid.New()
	entries := []entry{newEntry(key), newEntry(key), newEntry(key)}
	entries[1].version, entries[1].topic = 2, "elsewhere"
	entries[2].version, entries[2].ordering = 3, outbox.OrderingStrict
	return entries
}
