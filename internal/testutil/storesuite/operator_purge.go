package storesuite

import (
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

func (w *world) purge(p eventstore.PurgeParams) int {
	w.Helper()
	r, err := parts.Of(w.Store).Purge(w.Context(), p)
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
	counted, err := parts.Of(w.Store).CountEvents(w.Context(),
		eventstore.CountEventsParams{Limit: 2})
	w.must(err)
	events := map[eventstore.State]int{}
	for _, c := range counted.Counts {
		events[c.State] += c.Events
	}
	w.equal("pending", events[eventstore.StatePending], 2)
	if n := events[eventstore.StateDead]; n < 2 || n > 4 { // two of each kind, perhaps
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
	all := w.find(eventstore.FindEventsParams{State: eventstore.StateDead, Limit: 9}).Events
	p := eventstore.PurgeParams{What: eventstore.PurgeDead, Before: all[0].At, Limit: 2}
	w.equal("purged too early", w.purge(p), 0)
	p.Before = all[len(all)-1].At.Add(time.Second)
	count := p
	count.CountOnly = true
	w.equal("to be purged", w.purge(count), 5)
	w.equal("purged", w.purge(p), 2)
	w.equal("left", sorted(w.found(eventstore.StateDead, storage.Filter{})), []int64{2, 3, 4, 9})
	w.equal("purged", fmt.Sprint(w.purge(p), w.purge(p), w.purge(p)), "2 1 0")
	w.equal("left", w.found(eventstore.StateDead, storage.Filter{}), []int64{9})
}

func testPurgeActions(w *world) {
	for n := range 3 {
		_, err := parts.Of(w.Store).RecordAction(w.Context(), eventstore.RecordActionParams{
			Action: eventstore.Action{ID: uuid.Must(uuid.NewV7()), Actor: fmt.Sprint(n)},
		})
		w.must(err)
	}
	list, err := parts.Of(w.Store).ListActions(w.Context(), eventstore.ListActionsParams{Limit: 5})
	w.must(err)
	p := eventstore.PurgeParams{
		What: eventstore.PurgeActions, Before: list.Actions[2].BeganAt.Add(time.Hour), Limit: 2,
	}
	count := p
	count.CountOnly = true
	w.equal("to be purged", w.purge(count), 3)
	w.equal("purged", w.purge(p), 2)
	list, err = parts.Of(w.Store).ListActions(w.Context(), eventstore.ListActionsParams{Limit: 5})
	w.must(err)
	w.equal("left", list.Actions[0].Actor, "2")
}

func testUnreachable(w *world) {
	relay := w.register(time.Minute)
	list := func() []eventstore.UnreachableTopic {
		r, err := parts.Of(w.Store).ListUnreachable(w.Context(), eventstore.ListUnreachableParams{})
		w.must(err)
		return r.Topics
	}
	report := func(topics ...eventstore.UnreachableTopic) {
		_, err := parts.Of(w.Store).ReportUnreachable(w.Context(),
			eventstore.ReportUnreachableParams{Relay: relay, Topics: topics})
		w.must(err)
	}
	w.equal("at first", len(list()), 0)
	report(eventstore.UnreachableTopic{
		Topic: "things", For: time.Hour, Error: `no "stream" für \x`,
		ErrorClass: eventstore.ErrorFull,
	})
	found := list()
	if len(found) != 1 || found[0].For < time.Hour {
		w.Fatalf("got %+v, want one topic that cannot be reached for an hour", found)
	}
	found[0].For = 0
	w.equal("the topic", found[0], eventstore.UnreachableTopic{
		Relay: relay, Topic: "things", Error: `no "stream" für \x`,
		ErrorClass: eventstore.ErrorFull,
	})
	report()
	w.equal("when it can be reached again", len(list()), 0)
	report(eventstore.UnreachableTopic{Topic: "things"})
	_, err := parts.Of(w.Store).Leave(w.Context(), eventstore.LeaveParams{Relay: relay})
	w.must(err)
	w.equal("when the relay has left", len(list()), 0)
}
