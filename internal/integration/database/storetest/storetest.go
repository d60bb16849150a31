// Package storetest has the cases for our generated stores that the conformance suites leave out.
package storetest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/storesuite"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// TestMixedEnqueues enqueues events of different types, keys and sizes in one call. With an invalid
// event at any place, the call must write nothing, and leave its transaction usable. The store must
// be one that storesuite.TestStorePolicies accepts.
func TestMixedEnqueues(t *testing.T, open func(*testing.T) storesuite.Harness) {
	t.Run("mixed events are enqueued together", func(t *testing.T) {
		t.Parallel()
		h, events := open(t), mixedEvents()
		tx, err := h.Begin(t.Context())
		must(t, err)

		for _, key := range []string{"a\x00", strings.Repeat("a", outbox.MaxKeyBytes+1)} {
			for _, place := range []int{0, len(events) / 2, len(events)} {
				invalid := outbox.Event(outboxtest.Event{Entity: key})
				_, err := tx.Enqueue(t.Context(), slices.Insert(mixedEvents(), place, invalid))
				if !errors.As(err, new(*outbox.EventError)) {
					t.Errorf("with an invalid event at %d: got %v, want an EventError", place, err)
				}
			}
		}

		ids, err := tx.Enqueue(t.Context(), events)
		must(t, errors.Join(err, tx.Commit(t.Context())))
		checkPending(t, h.Store, events, ids)
	})
}

// mixedEvents returns events of which no two neighbours have the same type, key or size.
func mixedEvents() (events []outbox.Event) {
	for n := range int64(4) {
		events = append(events,
			outboxtest.Event{Entity: strings.Repeat("ä", 1+int(n)*150), N: n},
			outboxtest.Event{N: n},
			storesuite.StrictEvent{Entity: fmt.Sprint("strict ", n), N: n},
			storesuite.LooseEvent{Entity: "loose", N: n},
			storesuite.BriefEvent{Entity: "ä", N: n})
	}
	return events
}

// checkPending checks that the outbox has exactly the events with their ids, and that those of
// each key are in order.
func checkPending(t *testing.T, s storesuite.Store, events []outbox.Event, ids []outbox.ID) {
	want, err := outbox.Encode(t.Context(), storesuite.Shards, events)
	must(t, err)
	found, err := parts.Of(s).FindEvents(t.Context(),
		eventstore.FindEventsParams{State: eventstore.StatePending, Limit: 1000, Payloads: true})
	must(t, err)
	if len(found.Events) != len(events) || len(ids) != len(events) {
		t.Fatalf("got %d rows and %d ids, want %d", len(found.Events), len(ids), len(events))
	}

	slices.SortFunc(found.Events, func(a, b eventstore.EventStatus) int {
		return cmp.Compare(slices.Index(ids, a.ID), slices.Index(ids, b.ID))
	})
	const format = "%s %s in shard %d with the key %q: %s"
	lastSeq := map[string]int64{}
	for i, row := range found.Events {
		if row.Seq <= lastSeq[row.Key] {
			t.Errorf("event %d stands before an earlier event of its key", i)
		}
		lastSeq[row.Key] = row.Seq

		w := want[i]
		if w.Key == "" { // the fixtures give it a type of its own, and its shard is random
			w.Type, w.Shard = "stray.happened", row.Shard
		}
		got := fmt.Sprintf(format, row.Type, row.ID, row.Shard, row.Key, row.Payload)
		if want := fmt.Sprintf(format, w.Type, ids[i], w.Shard, w.Key, w.Payload); got != want {
			t.Errorf("event %d: got %s, want %s", i, got, want)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
