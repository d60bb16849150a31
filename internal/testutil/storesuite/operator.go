package storesuite

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// TestOperator tests an implementation of eventstore.Operator. The Harness must accept the events
// of TestStorePolicies.
func TestOperator(t *testing.T, open func(t *testing.T) Harness) {
	runStoreTests(t, open, operatorTests, nil)
}

var operatorTests = map[string]storeTest{
	"pages have every dead letter once":              testPages,
	"filters select dead letters":                    testFilters,
	"pending and delayed events are found":           testFindPending,
	"events are counted by where they stand":         testCountEvents,
	"one version of a fact is replayed or discarded": testSingleLetters,
	"a dead letter gets another payload":             testEdit,
	"an event that waits is tried at once":           testRetryEvents,
	"each error keeps its own class":                 testErrorClasses,
	"what operators did is kept":                     testActions,
	"owners of shards are known":                     testListShards,
	"counts have a limit":                            testCountLimit,
	"dead letters are purged, the oldest first":      testPurgeDead,
	"records of operators are purged":                testPurgeActions,
	"topics that cannot be reached are known":        testUnreachable,
}

// kill makes dead letters of all pending events, in settles of three events, so that several died
// at the same moment. StrictEvents keep their place. The error of each is its number.
func (w *world) kill() {
	w.Helper()
	relay, owned := w.join(time.Minute)
	all := w.all()
	for len(all) > 0 {
		p := eventstore.SettleParams{Relay: relay, Owned: owned}
		n := min(3, len(all))
		for _, i := range all[:n] {
			move := eventstore.DeadLetterMove{
				Position: i.Position, Attempts: 5,
				Error: fmt.Sprintf("refused %d", storedNumber(i.Message)),
			}
			if i.Policy.Strict {
				p.Blocking = append(p.Blocking, move)
			} else {
				p.DeadLetters = append(p.DeadLetters, move)
			}
		}
		w.equal("dead", w.settle(p), n)
		all = all[n:]
	}
	_, err := parts.Of(w.Store).Leave(w.Context(), eventstore.LeaveParams{Relay: relay})
	w.must(err)
}

func (w *world) find(p eventstore.FindEventsParams) eventstore.FindEventsResult {
	w.Helper()
	found, err := parts.Of(w.Store).FindEvents(w.Context(), p)
	w.must(err)
	return found
}

// found returns the numbers of the events that a filter selects, in order.
func (w *world) found(state eventstore.State, f storage.Filter) (list []int64) {
	w.Helper()
	p := eventstore.FindEventsParams{State: state, Filter: f, Limit: 100, Payloads: true}
	for _, e := range w.find(p).Events {
		list = append(list, storedNumber(e.Message))
	}
	return list
}

func testPages(w *world) {
	const n = 20
	for i := range int64(n / 2) {
		w.enqueue(outboxtest.Event{Entity: fmt.Sprint("a", i), N: i},
			StrictEvent{Entity: fmt.Sprint("b", i), N: 100 + i})
	}
	w.kill()
	seen := map[storage.ID]bool{}
	blocking := 0
	p := eventstore.FindEventsParams{State: eventstore.StateDead, Limit: 3}
	for {
		page := w.find(p)
		if len(page.Events) == 0 {
			break
		}
		for _, e := range page.Events {
			if e.At.Before(p.After.At) || e.At.Equal(p.After.At) && e.Seq <= p.After.Seq {
				w.Fatalf("%v at %v, %d follows %v", e.ID, e.At, e.Seq, p.After)
			}
			w.equal("payload", len(e.Payload), 0)
			if seen[e.ID] = true; e.Blocking {
				blocking++
			}
			p.After = eventstore.PageEnd{At: e.At, Seq: e.Seq}
		}
		w.equal("the page's end", page.End(eventstore.PageEnd{}), p.After)
	}
	w.equal("dead letters and those that keep their place",
		fmt.Sprint(len(seen), blocking), fmt.Sprint(n, n/2))
}

func sorted[T cmp.Ordered](list []T) []T { return slices.Sorted(slices.Values(list)) }

func testFilters(w *world) {
	ids := w.enqueue(outboxtest.Event{Entity: "a", N: 1}, outboxtest.Event{Entity: "b", N: 2},
		StrictEvent{Entity: "a", N: 3}, StrictEvent{Entity: "c", N: 4})
	w.kill()
	all := w.find(eventstore.FindEventsParams{State: eventstore.StateDead, Limit: 9}).Events
	w.equal("all", len(all), 4)
	at := all[len(all)-1].At
	for _, test := range []struct {
		name string
		f    storage.Filter
		want []int64
	}{
		{"ids", storage.Filter{IDs: []storage.ID{ids[3], ids[1], uuid.New()}}, []int64{2, 4}},
		{"a type", storage.Filter{Type: "strict.happened"}, []int64{3, 4}},
		{"a version", storage.Filter{Type: "thing.happened", Version: 1}, []int64{1, 2}},
		{"another version", storage.Filter{Type: "thing.happened", Version: 2}, nil},
		{"a topic", storage.Filter{Topic: "things"}, []int64{1, 2, 3, 4}},
		{"another topic", storage.Filter{Topic: "thing"}, nil},
		{"a key", storage.Filter{Key: "a"}, []int64{1, 3}},
		{"a key and a type", storage.Filter{Key: "a", Type: "thing.happened"}, []int64{1}},
		{"an error", storage.Filter{Error: "sed 2"}, []int64{2}},
		{"an error with a wildcard", storage.Filter{Error: "%"}, nil},
		{"parts of an error", storage.Filter{ErrorParts: []string{"ref", "d 2"}}, []int64{2}},
		{"parts in another order", storage.Filter{ErrorParts: []string{"d 2", "ref"}}, nil},
		{"a part in another case", storage.Filter{ErrorParts: []string{"SED 2"}}, nil},
		{"parts and an error", storage.Filter{ErrorParts: []string{"2"}, Error: "3"}, nil},
		{"before", storage.Filter{Before: all[0].At}, nil},
		{"since", storage.Filter{Since: at.Add(time.Microsecond)}, nil},
		{"since and before", storage.Filter{
			Since: all[0].At, Before: at.Add(time.Microsecond),
		}, []int64{1, 2, 3, 4}},
	} {
		w.equal(test.name, sorted(w.found(eventstore.StateDead, test.f)), test.want)
		counted := 0
		for _, c := range w.count(eventstore.StateDead, test.f) {
			counted += c.Events
		}
		w.equal(test.name+", counted", counted, len(test.want))
	}
}

func testFindPending(w *world) {
	w.enqueue(outboxtest.Event{Entity: "a", N: 1}, outboxtest.Event{Entity: "a", N: 2},
		outboxtest.Event{Entity: "b", N: 3})
	tx := w.begin()
	for n := range int64(2) {
		w.enqueueIn(tx, outboxtest.Event{Entity: "c", N: 10 + n},
			outbox.After(time.Duration(2-n)*time.Hour))
	}
	w.must(tx.Commit(w.Context()))
	w.equal("pending", w.found(eventstore.StatePending, storage.Filter{}), []int64{1, 2, 3})
	w.equal("of a key", w.found(eventstore.StatePending, storage.Filter{Key: "a"}), []int64{1, 2})
	w.equal("delayed", w.found(eventstore.StateDelayed, storage.Filter{}), []int64{11, 10})
	w.equal("dead", w.found(eventstore.StateDead, storage.Filter{}), []int64(nil))
	page := w.find(eventstore.FindEventsParams{State: eventstore.StatePending, Limit: 2})
	next := w.find(eventstore.FindEventsParams{
		State: eventstore.StatePending, Limit: 2, After: page.End(eventstore.PageEnd{}),
	})
	w.equal("pages", fmt.Sprint(len(page.Events), len(next.Events)), "2 1")
}

func (w *world) count(state eventstore.State, f storage.Filter) []eventstore.EventCount {
	w.Helper()
	counted, err := parts.Of(w.Store).CountEvents(w.Context(),
		eventstore.CountEventsParams{State: state, Filter: f})
	w.must(err)
	return counted.Counts
}

func testCountEvents(w *world) {
	w.enqueue(outboxtest.Event{Entity: "a", N: 1}, StrictEvent{Entity: "b", N: 2})
	w.kill()
	w.enqueue(outboxtest.Event{Entity: "a", N: 3}, outboxtest.Event{Entity: "a", N: 4},
		LooseEvent{Entity: "a", N: 5})
	relay, owned := w.join(time.Minute)
	p := eventstore.SettleParams{Relay: relay, Owned: owned}
	for _, i := range w.all() {
		if n := storedNumber(i.Message); n == 3 || n == 5 {
			p.Retries = append(p.Retries, eventstore.Retry{
				Position: i.Position, Attempts: 1, Delay: time.Hour, Error: "later",
			})
		}
	}
	w.equal("put off", w.settle(p), 2)
	var got []string
	for _, c := range w.count("", storage.Filter{}) {
		got = append(got, fmt.Sprint(c.State, " ", eventstore.TypeName(c.Type, int(c.Version)), " ",
			c.Topic, " ", c.Events, " ", c.Holding))
		if c.Oldest.IsZero() {
			w.Errorf("%s %s: no time of the oldest", c.State, c.Type)
		}
	}
	w.equal("counts", sorted(got), []string{
		"dead strict.happened@1 things 1 1", "dead thing.happened@1 things 1 0",
		"pending loose.happened@1 things 1 0", "pending thing.happened@1 things 2 1",
	})
}

func testSingleLetters(w *world) {
	id := uuid.New()
	tx := w.begin()
	for _, e := range []outbox.Event{outboxtest.Event{Entity: "a", N: 1},
		LooseEvent{Entity: "a", N: 2}, StrictEvent{Entity: "b", N: 3}} {
		w.enqueueIn(tx, e, outbox.WithID(id))
	}
	w.must(tx.Commit(w.Context()))
	w.kill()
	at := map[int64]storage.Position{}
	p := eventstore.FindEventsParams{State: eventstore.StateDead, Limit: 9, Payloads: true}
	for _, e := range w.find(p).Events {
		at[storedNumber(e.Message)] = e.Position
	}
	replayed, err := w.Store.ReplayDeadLetters(w.Context(),
		storage.ReplayDeadLettersParams{At: []storage.Position{at[2]}})
	w.must(err)
	w.equal("replayed", replayed.Replayed, 1)
	w.equal("pending", w.found(eventstore.StatePending, storage.Filter{}), []int64{2})
	discarded, err := w.Store.DiscardDeadLetters(w.Context(),
		storage.DiscardDeadLettersParams{At: []storage.Position{at[1], at[2]}})
	w.must(err)
	w.equal("discarded", discarded.Discarded, 1)
	w.equal("dead", w.found(eventstore.StateDead, storage.Filter{}), []int64{3})
}

func testEdit(w *world) {
	w.enqueue(outboxtest.Event{Entity: "a", N: 1}, StrictEvent{Entity: "b", N: 2})
	w.kill()
	for _, e := range w.find(eventstore.FindEventsParams{State: eventstore.StateDead,
		Limit: 9}).Events {
		for _, at := range []storage.Position{e.Position, {Seq: e.Seq, Event: uuid.New()}} {
			done, err := w.Store.EditDeadLetter(w.Context(), storage.EditDeadLetterParams{
				At: at, Payload: []byte(`{"entity":"a","n":7}`),
			})
			w.must(err)
			w.equal("edited", done.Edited, at == e.Position)
		}
	}
	w.equal("their numbers", w.found(eventstore.StateDead, storage.Filter{}), []int64{7, 7})
	pending := w.enqueue(outboxtest.Event{Entity: "c", N: 3})
	for _, i := range w.all() {
		if i.ID != pending[0] {
			continue
		}
		done, err := w.Store.EditDeadLetter(w.Context(),
			storage.EditDeadLetterParams{At: i.Position, Payload: []byte("{}")})
		w.must(err)
		w.equal("a pending event is edited", done.Edited, false)
	}
}

func testRetryEvents(w *world) {
	w.enqueue(outboxtest.Event{Entity: "a", N: 1}, outboxtest.Event{Entity: "b", N: 2})
	relay, owned := w.join(time.Minute)
	all := w.all()
	w.equal("put off", w.settle(eventstore.SettleParams{
		Relay: relay, Owned: owned, Retries: []eventstore.Retry{
			{Position: all[0].Position, Attempts: 3, Delay: time.Hour, Error: "later"},
		},
	}), 1)
	waiting := w.find(eventstore.FindEventsParams{
		State: eventstore.StatePending, Limit: 9, Filter: storage.Filter{Error: "late"},
	}).Events
	w.equal("waiting", len(waiting), 1)
	if waiting[0].NextAt.IsZero() {
		w.Error("it does not say when it is tried again")
	}
	done, err := parts.Of(w.Store).RetryEvents(w.Context(),
		eventstore.RetryEventsParams{At: positions(all)})
	w.must(err)
	w.equal("retried", done.Retried, 1)
	due := w.due()
	w.equal("due", positions(due), positions(all[:1]))
	w.equal("attempts", due[0].Attempts, 0)
}

func testActions(w *world) {
	first := eventstore.Action{
		ID: uuid.Must(uuid.NewV7()), Actor: "ada", Reason: "the broker is back",
		Command: "dead replay", Selection: "type=order.placed",
	}
	second := first
	second.ID, second.Actor = uuid.Must(uuid.NewV7()), "bob"
	done := first
	done.Events, done.Actor = 1000, "nobody"
	for _, a := range []eventstore.Action{first, second, done} {
		_, err := parts.Of(w.Store).RecordAction(w.Context(),
			eventstore.RecordActionParams{Action: a})
		w.must(err)
	}
	list, err := parts.Of(w.Store).ListActions(w.Context(), eventstore.ListActionsParams{Limit: 5})
	w.must(err)
	w.equal("actions", len(list.Actions), 2)
	got := list.Actions[1]
	if got.BeganAt.IsZero() {
		w.Error("the action has no time")
	}
	first.Events, got.BeganAt = 1000, time.Time{}
	w.equal("the first", got, first)
	w.equal("the latest", list.Actions[0].Actor, "bob")
}

func testListShards(w *world) {
	relay, owned := w.join(time.Minute)
	w.release(relay, owned[:1])
	list, err := parts.Of(w.Store).ListShards(w.Context(), eventstore.ListShardsParams{})
	w.must(err)
	w.equal("shards", len(list.Shards), Shards)
	for _, s := range list.Shards {
		want := eventstore.ShardStatus{Shard: s.Shard, Relay: relay, Alive: true}
		if s.Shard == owned[0].Shard {
			want = eventstore.ShardStatus{Shard: s.Shard}
		}
		if slices.Contains(owned, eventstore.Ownership{Shard: s.Shard, Fence: s.Fence}) ||
			s.Shard == owned[0].Shard {
			want.Fence = s.Fence
		}
		w.equal("a shard", s, want)
	}
	now, err := parts.Of(w.Store).Inspect(w.Context(), eventstore.InspectParams{Diagnose: true})
	w.must(err)
	w.equal("problems", now.Problems, []string(nil))
	if now.Now.IsZero() {
		w.Error("the database has no time")
	}
}
