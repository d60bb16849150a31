package storesuite

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/members"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// wholeDay is the unit of the delays that tests compare, because no test takes half as long.
const wholeDay = 24 * time.Hour

// daysUntil returns the number of days until a time, or 0 if it has passed.
func daysUntil(at time.Time) int {
	if at.Before(time.Now()) {
		return 0
	}
	return int(time.Until(at).Round(wholeDay) / wholeDay)
}

// settleKind adds an event to one of a settle's lists. It derives the event's attempts, error and
// delay from n, and returns how describeEvents then describes the event.
type settleKind func(p *eventstore.SettleParams, at storage.Position, n int32) (want string)

// settleKinds has a case for each list of eventstore.SettleParams.
var settleKinds = map[string]settleKind{
	"Published": func(p *eventstore.SettleParams, at storage.Position, _ int32) string {
		p.Published = append(p.Published, at)
		return publishedEvent
	},
	"Retries": func(p *eventstore.SettleParams, at storage.Position, n int32) string {
		r := eventstore.Retry{
			Position: at, Attempts: n, Interrupted: n%2 == 0,
			Delay: time.Duration(n) * wholeDay, Error: fmt.Sprint("error ", n),
		}
		p.Retries = append(p.Retries, r)
		return describePending(n, r.Error, int(n), r.Interrupted)
	},
	"DeadLetters": func(p *eventstore.SettleParams, at storage.Position, n int32) string {
		d := eventstore.DeadLetterMove{Position: at, Attempts: n, Error: fmt.Sprint("error ", n)}
		p.DeadLetters = append(p.DeadLetters, d)
		return describeDead(n, d.Error, false)
	},
	"Blocking": func(p *eventstore.SettleParams, at storage.Position, n int32) string {
		d := eventstore.DeadLetterMove{Position: at, Attempts: n, Error: fmt.Sprint("error ", n)}
		p.Blocking = append(p.Blocking, d)
		return describeDead(n, d.Error, true)
	},
	"Discarded": func(p *eventstore.SettleParams, at storage.Position, _ int32) string {
		p.Discarded = append(p.Discarded, at)
		return ""
	},
}

const publishedEvent = "[published]"

var untouchedEvent = describePending(0, "", 0, false)

func describePending(attempts int32, text string, days int, isInterrupted bool) string {
	return fmt.Sprintf("[pending, %d attempts, error %q, due in %d days, interrupted %t]",
		attempts, text, days, isInterrupted)
}

func describeDead(attempts int32, text string, isBlocking bool) string {
	return fmt.Sprintf("[dead, %d attempts, error %q, blocking %t]", attempts, text, isBlocking)
}

// settleKindNames returns the names of settleKinds, after checking that none is missing.
func (w *world) settleKindNames() []string {
	w.Helper()
	members.Cover(w.T, members.Fields[eventstore.SettleParams](), settleKinds, map[string]string{
		"Relay": "it is part of the fence", "Owned": "it is part of the fence",
		"Checkpoints": "they change no event, and have no fence; testLostTail covers them",
	})
	return slices.Sorted(maps.Keys(settleKinds))
}

// settledOfEachKind returns the result of a settle that has changed n events of each list.
func settledOfEachKind(n int) eventstore.SettleResult {
	return eventstore.SettleResult{
		Published: n, Retries: n, DeadLetters: n, Blocking: n, Discarded: n,
	}
}

// enqueueKeys commits an event for each key, and returns the events' positions in that order.
func (w *world) enqueueKeys(keys ...string) []storage.Position {
	w.Helper()
	var events []outbox.Event
	for _, key := range keys {
		events = append(events, outboxtest.Event{Entity: key})
	}
	ids := w.enqueue(events...)

	at := make([]storage.Position, len(ids))
	for _, item := range w.all() {
		if i := slices.Index(ids, item.ID); i >= 0 {
			at[i] = item.Position
			at[i].Event = item.ID
		}
	}
	return at
}

// describeEvents describes each row that the store has for the given events.
func (w *world) describeEvents(ids []storage.ID) map[storage.ID]string {
	w.Helper()
	isInterrupted := map[storage.ID]bool{}
	for _, item := range w.all() {
		isInterrupted[item.ID] = item.Interrupted
	}
	find := func(state eventstore.State) []eventstore.EventStatus {
		found, err := parts.Of(w.Store).FindEvents(w.Context(), eventstore.FindEventsParams{
			State: state, Filter: storage.Filter{IDs: ids}, Limit: 2 * len(ids),
		})
		w.must(err)
		return found.Events
	}

	rows := map[storage.ID]string{}
	for _, e := range find(eventstore.StatePublished) {
		rows[e.ID] += publishedEvent
	}
	for _, e := range find(eventstore.StatePending) {
		rows[e.ID] += describePending(e.Attempts, e.Error, daysUntil(e.NextAt), isInterrupted[e.ID])
	}
	for _, e := range find(eventstore.StateDead) {
		rows[e.ID] += describeDead(e.Attempts, e.Error, e.Blocking)
	}
	return rows
}

// wantSettled settles, and compares the result and the events' rows with what is expected.
func (w *world) wantSettled(
	name string, p eventstore.SettleParams, result eventstore.SettleResult,
	want map[storage.ID]string,
) {
	w.Helper()
	changed, err := parts.Of(w.Store).Settle(w.Context(), p)
	w.must(err)
	if changed != result {
		w.Errorf("%s: got the changes %+v, want %+v", name, changed, result)
	}

	got := w.describeEvents(slices.Collect(maps.Keys(want)))
	for id, row := range want {
		isNotRetained := row == publishedEvent && got[id] == ""
		if got[id] != row && !isNotRetained {
			w.Errorf("%s: got the rows %s, want %s", name, got[id], row)
		}
	}
}

// testSettleRound settles three events of each kind in one call, in each order. All differ in their
// attempts, errors and delays. One more event is not in the settle.
func testSettleRound(w *world) {
	kinds := w.settleKindNames()
	relay, owned := w.join(time.Hour)
	for _, order := range [][]int{
		{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0},
	} {
		keys := strings.Split("abcdefghijklmnopqrstuvwxyz", "")[:len(order)*len(kinds)+1]
		at := w.enqueueKeys(keys...)

		p := eventstore.SettleParams{Relay: relay, Owned: owned}
		want := map[storage.ID]string{at[len(at)-1].Event: untouchedEvent}
		for _, place := range order {
			for k, kind := range kinds {
				i := place*len(kinds) + k
				want[at[i].Event] = settleKinds[kind](&p, at[i], int32(i+1))
			}
		}
		w.wantSettled(fmt.Sprint("in the order ", order), p, settledOfEachKind(len(order)), want)
	}
}
