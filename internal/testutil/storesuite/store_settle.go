package storesuite

import (
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// testSettleNothing has a call fail half way: nothing of it is recorded.
func testSettleNothing(w *world) {
	w.enqueue(outboxtest.Event{Entity: "a"}, outboxtest.Event{Entity: "b"})
	at := positions(w.all())
	relay, owned := w.join(time.Minute)
	_, err := parts.Of(w.Store).Settle(w.Context(), eventstore.SettleParams{
		Relay: relay, Owned: owned, Published: at[:1],
		DeadLetters: []eventstore.DeadLetterMove{
			{Position: at[1], Attempts: -1, Error: "nul \x00"},
		},
	})
	if err == nil {
		w.Skip("the store takes any text")
	}
	w.equal("pending", positions(w.all()), at)
}

// testSettleAnother settles events of which another one has the seq, as after a backup was
// restored.
func testSettleAnother(w *world) {
	kinds := w.settleKindNames()
	at := w.enqueueKeys(kinds...)
	relay, owned := w.join(time.Hour)

	p := eventstore.SettleParams{Relay: relay, Owned: owned}
	want := map[storage.ID]string{}
	for i, other := range at {
		want[other.Event] = untouchedEvent
		other.Event = uuid.New()
		settleKinds[kinds[i]](&p, other, 9)
	}
	w.wantSettled("with other ids", p, eventstore.SettleResult{}, want)

	p = eventstore.SettleParams{Relay: relay, Owned: owned}
	for i, position := range at {
		withoutID := storage.Position{Shard: position.Shard, Seq: position.Seq}
		want[position.Event] = settleKinds[kinds[i]](&p, withoutID, 9)
	}
	w.wantSettled("without ids, which settles any event", p, settledOfEachKind(1), want)
}

// testSettleSwapped makes dead letters of positions whose ids are wrong, as after a backup was
// restored. A store that cannot tell may move the events that have those seqs.
func testSettleSwapped(w *world) {
	w.enqueue(outboxtest.Event{Entity: "a"}, outboxtest.Event{Entity: "b"},
		outboxtest.Event{Entity: "c"}, outboxtest.Event{Entity: "d"})
	at := positions(w.all())
	at[0].Event, at[1].Event = at[1].Event, at[0].Event
	at[2].Event, at[3].Event = uuid.Nil, uuid.New()

	relay, owned := w.join(time.Minute)
	for pair := range slices.Chunk(at, 2) {
		w.settle(eventstore.SettleParams{
			Relay: relay, Owned: owned,
			DeadLetters: []eventstore.DeadLetterMove{{Position: pair[0]}, {Position: pair[1]}},
		})
		w.equal("pending events and dead letters", len(w.all())+len(w.deadLetters(10)), 4)
	}
}

func testRetry(w *world) {
	w.enqueue(outboxtest.Event{Entity: "a"}, outboxtest.Event{Entity: "b"}, outboxtest.Event{N: 3})
	all := w.all()
	relay, owned := w.join(time.Minute)
	w.equal("changed", w.settle(eventstore.SettleParams{
		Relay: relay, Owned: owned, Retries: []eventstore.Retry{
			{Position: all[0].Position, Attempts: 2, Delay: time.Hour, Error: "later"},
			{Position: all[1].Position, Attempts: 3, Interrupted: true, Error: "now"},
		},
	}), 2)
	for _, m := range w.all() {
		w.equal("has failed", m.HasFailed, m.Position != all[2].Position)
		switch m.Position {
		case all[0].Position:
			w.equal("the one that waits",
				fmt.Sprint(m.Attempts, m.Interrupted, m.NotDue), fmt.Sprint(2, false, true))
		case all[1].Position:
			w.equal("the one that is due",
				fmt.Sprint(m.Attempts, m.Interrupted, m.NotDue), fmt.Sprint(3, true, false))
		default:
			w.equal("the other",
				fmt.Sprint(m.Attempts, m.Interrupted, m.NotDue), fmt.Sprint(0, false, false))
		}
	}
	due := w.due()
	w.equal("due", positions(due), positions(all[1:2]))
	w.equal("attempts", due[0].Attempts, 3)
}

func testDeadLetters(w *world) {
	ids := w.enqueue(outboxtest.Event{Entity: "a", N: 1}, outboxtest.Event{Entity: "a", N: 2},
		outboxtest.Event{Entity: "a", N: 3})
	relay, owned := w.join(time.Minute)
	p := eventstore.SettleParams{Relay: relay, Owned: owned}
	for _, i := range w.all() {
		p.DeadLetters = append(p.DeadLetters,
			eventstore.DeadLetterMove{Position: i.Position, Attempts: 5, Error: "why"})
	}
	w.equal("moved", w.settle(p), 3)
	w.equal("pending", len(w.all()), 0)
	letters := w.deadLetters(2)
	w.equal("listed", len(letters), 2)
	w.equal("attempts and error",
		fmt.Sprintf("%d %s", letters[0].Attempts, letters[0].Error), "5 why")
	done, err := w.Store.DiscardDeadLetters(w.Context(),
		storage.DiscardDeadLettersParams{IDs: []storage.ID{ids[0], uuid.New()}})
	w.must(err)
	w.equal("discarded", done.Discarded, 1)
	w.equal("replayed", w.replay(ids[2], ids[1]), 2)
	again := w.all()
	w.equal("ids in their old order, without attempts",
		fmt.Sprint(again[0].ID, again[1].ID, again[0].Attempts), fmt.Sprint(ids[1], ids[2], 0))
	w.equal("dead letters left", len(w.deadLetters(10)), 0)
}

// testReplaysAreCounted makes an event a dead letter several times, beside others that the operator
// does not list.
func testReplaysAreCounted(w *world) {
	id := w.enqueue(outboxtest.Event{Entity: "a", N: 1})[0]
	w.enqueue(outboxtest.Event{Entity: "b", N: 1}, outboxtest.Event{Entity: "b", N: 2})
	relay, owned := w.join(time.Minute)
	name := w.all()[0].Type
	for replays := range 3 {
		p := eventstore.SettleParams{Relay: relay, Owned: owned}
		for _, i := range w.all() {
			p.DeadLetters = append(p.DeadLetters,
				eventstore.DeadLetterMove{Position: i.Position, Attempts: 5, Error: "why"})
		}
		w.settle(p)
		list := func(typeName string) []storage.DeadLetter {
			found, err := w.Store.ListDeadLetters(w.Context(),
				storage.ListDeadLettersParams{Limit: 10, Type: typeName})
			w.must(err)
			return found.DeadLetters
		}
		w.equal("dead letters", len(list("")), 3)
		w.equal("of another type", len(list("other.happened")), 0)
		for _, letter := range list(name) {
			want := 0
			if letter.ID == id {
				want = replays
			}
			w.equal("replays", int(letter.Replays), want)
		}
		w.equal("of the type", len(list(name)), 3)
		w.equal("replayed", w.replay(id), 1)
	}
}
