package storesuite

import (
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// The text would be given another class if it had been stored without one.
func testErrorClasses(w *world) {
	const text = "deposit 7: it needs a release by compliance"
	at := w.enqueueKeys("a", "b", "c", "d", "e", "f")
	relay, owned := w.join(time.Minute)
	want := map[storage.ID]eventstore.ErrorClass{}
	retry := func(at storage.Position, class eventstore.ErrorClass) eventstore.Retry {
		want[at.Event] = class
		return eventstore.Retry{Position: at, Delay: time.Hour, Error: text, ErrorClass: class}
	}
	move := func(at storage.Position, class eventstore.ErrorClass) eventstore.DeadLetterMove {
		want[at.Event] = class
		return eventstore.DeadLetterMove{Position: at, Error: text, ErrorClass: class}
	}

	earlier := eventstore.SettleParams{Relay: relay, Owned: owned}
	for _, p := range at {
		earlier.Retries = append(earlier.Retries, retry(p, eventstore.ErrorBegun))
	}
	w.equal("first settle", w.settle(earlier), len(at))
	w.equal("second settle", w.settle(eventstore.SettleParams{
		Relay: relay, Owned: owned,
		Retries: []eventstore.Retry{
			retry(at[0], eventstore.ErrorOther), retry(at[1], eventstore.ErrorWaited),
		},
		DeadLetters: []eventstore.DeadLetterMove{
			move(at[2], eventstore.ErrorTooLarge), move(at[3], eventstore.ErrorDoubtful),
		},
		Blocking: []eventstore.DeadLetterMove{
			move(at[4], eventstore.ErrorHolding), move(at[5], eventstore.ErrorBlocked),
		},
	}), len(at))

	got := map[storage.ID]eventstore.ErrorClass{}
	for _, state := range []eventstore.State{eventstore.StatePending, eventstore.StateDead} {
		for _, e := range w.find(eventstore.FindEventsParams{State: state, Limit: 9}).Events {
			got[e.ID] = e.ErrorClass
		}
	}
	w.equal("classes", got, want)
}
