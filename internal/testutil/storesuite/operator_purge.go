package storesuite

import (
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

func (w *world) purge(p storage.PurgeParams) int {
	w.Helper()
	r, err := w.Store.Purge(w.Context(), p)
	w.must(err)
	return r.Rows
}

func testCountLimit(w *world) {
	for n := range int64(4) {
		w.enqueue(outboxtest.Event{Entity: "a", N: n}, StrictEvent{Entity: fmt.Sprint(n), N: n})
	}
	w.kill()
	w.enqueue(outboxtest.Event{Entity: "a", N: 5}, outboxtest.Event{Entity: "a", N: 6},
		outboxtest.Event{Entity: "a", N: 7})
	counted, err := w.Store.CountEvents(w.Context(), storage.CountEventsParams{Limit: 2})
	w.must(err)
	events := map[storage.State]int{}
	for _, c := range counted.Counts {
		events[c.State] += c.Events
	}
	w.equal("pending", events[storage.StatePending], 2)
	if n := events[storage.StateDead]; n < 2 || n > 4 { // two of each kind, perhaps
		w.Errorf("%d dead letters were counted", n)
	}
}

// testPurgeDead leaves dead letters alone for which a key waits.
func testPurgeDead(w *world) {
	w.enqueue(StrictEvent{Entity: "s", N: 9})
	for n := range int64(5) {
		w.enqueue(outboxtest.Event{Entity: "a", N: n})
	}
	w.kill()
	all := w.find(storage.FindEventsParams{State: storage.StateDead, Limit: 9}).Events
	p := storage.PurgeParams{What: storage.PurgeDead, Before: all[0].At, Limit: 2}
	w.equal("purged too early", w.purge(p), 0)
	p.Before = all[len(all)-1].At.Add(time.Second)
	count := p
	count.CountOnly = true
	w.equal("to be purged", w.purge(count), 5)
	w.equal("purged", w.purge(p), 2)
	w.equal("left", sorted(w.found(storage.StateDead, storage.Filter{})), []int64{2, 3, 4, 9})
	w.equal("purged", fmt.Sprint(w.purge(p), w.purge(p), w.purge(p)), "2 1 0")
	w.equal("left", w.found(storage.StateDead, storage.Filter{}), []int64{9})
}

func testPurgeActions(w *world) {
	for n := range 3 {
		_, err := w.Store.RecordAction(w.Context(), storage.RecordActionParams{
			Action: storage.Action{ID: uuid.Must(uuid.NewV7()), Actor: fmt.Sprint(n)},
		})
		w.must(err)
	}
	list, err := w.Store.ListActions(w.Context(), storage.ListActionsParams{Limit: 5})
	w.must(err)
	p := storage.PurgeParams{
		What: storage.PurgeActions, Before: list.Actions[2].BeganAt.Add(time.Hour), Limit: 2,
	}
	count := p
	count.CountOnly = true
	w.equal("to be purged", w.purge(count), 3)
	w.equal("purged", w.purge(p), 2)
	list, err = w.Store.ListActions(w.Context(), storage.ListActionsParams{Limit: 5})
	w.must(err)
	w.equal("left", list.Actions[0].Actor, "2")
}

func testUnreachable(w *world) {
	relay := w.register(time.Minute)
	list := func() []storage.UnreachableTopic {
		r, err := w.Store.ListUnreachable(w.Context(), storage.ListUnreachableParams{})
		w.must(err)
		return r.Topics
	}
	report := func(topics ...storage.UnreachableTopic) {
		_, err := w.Store.ReportUnreachable(w.Context(),
			storage.ReportUnreachableParams{Relay: relay, Topics: topics})
		w.must(err)
	}
	w.equal("at first", len(list()), 0)
	report(storage.UnreachableTopic{Topic: "things", For: time.Hour, Error: `no "stream" für \x`})
	found := list()
	if len(found) != 1 || found[0].For < time.Hour {
		w.Fatalf("got %+v, want one topic that cannot be reached for an hour", found)
	}
	found[0].For = 0
	w.equal("the topic", found[0],
		storage.UnreachableTopic{Relay: relay, Topic: "things", Error: `no "stream" für \x`})
	report()
	w.equal("when it can be reached again", len(list()), 0)
	report(storage.UnreachableTopic{Topic: "things"})
	_, err := w.Store.Leave(w.Context(), storage.LeaveParams{Relay: relay})
	w.must(err)
	w.equal("when the relay has left", len(list()), 0)
}
