package storesuite

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// TestStorePolicies tests per-event ordering, retry policies and delays.
func TestStorePolicies(t *testing.T, open func(t *testing.T) Harness) {
	runStoreTests(t, open, nil, policyTests)
}

var policyTests = map[string]storeTest{
	"a key waits behind a strict dead letter":         testStrict,
	"a strict dead letter outlives its relay":         testStrictAfterRestart,
	"an event says how often it is tried":             testRetryPolicy,
	"a key without an order delays nobody":            testUnordered,
	"a delayed event is published when it is due":     testDelayed,
	"a delayed event can hold its key":                testHoldingKey,
	"delayed events come in the order of their times": testDelayedOrder,
}

// Events that a Harness of TestStorePolicies enqueues, beside outboxtest.Event: of the catalogue's
// types strict.happened@1, loose.happened@1 and brief.happened@1, which have the same fields.
type (
	// StrictEvent has ordering: strict.
	StrictEvent outboxtest.Event
	// LooseEvent has a key and ordering: none.
	LooseEvent outboxtest.Event
	// BriefEvent has retry: {max_attempts: 2, backoff: 1s..2s}.
	BriefEvent outboxtest.Event
)

// EventType implements outbox.Event.
func (StrictEvent) EventType() outbox.EventType {
	return outbox.EventType{
		Name: "strict.happened", Version: 1, Topic: "things", Ordering: outbox.OrderingStrict,
	}
}

// EventType implements outbox.Event.
func (LooseEvent) EventType() outbox.EventType {
	return outbox.EventType{Name: "loose.happened", Version: 1, Topic: "things"}
}

// EventType implements outbox.Event.
func (BriefEvent) EventType() outbox.EventType {
	return outbox.EventType{
		Name: "brief.happened", Version: 1, Topic: "things", Ordering: outbox.OrderingKey,
		Retry: outbox.Retry{MaxAttempts: 2, MinDelay: time.Second, MaxDelay: 2 * time.Second},
	}
}

// EventKey implements outbox.Event.
func (e StrictEvent) EventKey() string { return e.Entity }

// EventKey implements outbox.Event.
func (e LooseEvent) EventKey() string { return e.Entity }

// EventKey implements outbox.Event.
func (e BriefEvent) EventKey() string { return e.Entity }

// refusing passes messages on, and refuses those for good whose number is the present value.
type refusing struct {
	outboxtest.RecordingPublisher
	number atomic.Int64
}

func (r *refusing) publisher() outbox.Publisher {
	return faultIf(&r.RecordingPublisher, outboxtest.RefuseForGood,
		func(m *outbox.Message) bool { return number(m) == r.number.Load() })
}

// numbers returns those of messages with a key, in order.
func numbers(messages []outbox.Message, key string) (list []int64) {
	for i := range messages {
		if messages[i].Key == key {
			list = append(list, number(&messages[i]))
		}
	}
	return list
}

// blocking waits for a dead letter, which has to keep its place.
func (w *world) blocking() storage.DeadLetter {
	w.Helper()
	var letters []storage.DeadLetter
	eventually.True(w, "there is a dead letter", func() bool {
		letters = w.deadLetters(10)
		return len(letters) > 0
	})
	w.equal("dead letters", len(letters), 1)
	w.equal("it keeps its place", letters[0].Blocking, true)
	return letters[0]
}

func testStrict(w *world) {
	var r refusing
	r.number.Store(1)
	relay, _ := w.run(w.Store, r.publisher(), config())
	w.enqueue(StrictEvent{Entity: "a", N: 1}, StrictEvent{Entity: "a", N: 2},
		StrictEvent{Entity: "a", N: 3}, StrictEvent{Entity: "b", N: 10})
	w.wait(&r.RecordingPublisher, 1)
	letter := w.blocking()
	w.equal("its number", storedNumber(letter.Message), 1)
	eventually.Equal(w, "the key is held", func() int { return relay.Stats().Held }, 1)
	w.enqueue(StrictEvent{Entity: "a", N: 4}, StrictEvent{Entity: "b", N: 11})
	w.equal("published", numbers(w.wait(&r.RecordingPublisher, 2), "a"), []int64(nil))

	r.number.Store(3)
	w.equal("replayed", w.replay(letter.ID), 1)
	w.equal("published after the replay",
		numbers(w.wait(&r.RecordingPublisher, 4), "a"), []int64{1, 2})
	letter = w.blocking()
	w.equal("the number of the next one", storedNumber(letter.Message), 3)
	done, err := w.Store.DiscardDeadLetters(w.Context(),
		storage.DiscardDeadLettersParams{IDs: []storage.ID{letter.ID}})
	w.must(err)
	w.equal("discarded", done.Discarded, 1)
	w.equal("published after it was discarded",
		numbers(w.wait(&r.RecordingPublisher, 5), "a"), []int64{1, 2, 4})
	w.equal("dead letters in the end", len(w.deadLetters(10)), 0)
	eventually.Equal(w, "nothing is left", func() int { return len(w.all()) }, 0)
}

func testStrictAfterRestart(w *world) {
	var r refusing
	r.number.Store(1)
	_, stop := w.run(w.Store, r.publisher(), config())
	w.enqueue(StrictEvent{Entity: "a", N: 1}, StrictEvent{Entity: "a", N: 2})
	letter := w.blocking()
	stop()
	r.number.Store(0)
	w.run(w.Store, r.publisher(), config())
	w.enqueue(StrictEvent{Entity: "b", N: 10})
	w.equal("published by the next relay",
		numbers(w.wait(&r.RecordingPublisher, 1), "a"), []int64(nil))
	w.replay(letter.ID)
	w.equal("published after the replay",
		numbers(w.wait(&r.RecordingPublisher, 3), "a"), []int64{1, 2})
}

func testRetryPolicy(w *world) {
	c := config()
	c.MaxAttempts = outbox.Unlimited
	var attempts atomic.Int64
	p := &outboxtest.FaultyPublisher{
		Next: &outboxtest.RecordingPublisher{}, Decide: func(*outbox.Message) outboxtest.Fault {
			attempts.Add(1)
			return outboxtest.Refuse
		},
	}
	relay, _ := w.run(w.Store, p, c)
	w.enqueue(BriefEvent{Entity: "a"})
	eventually.Equal(w, "the event is dead", func() int64 { return relay.Stats().Dead }, 1)
	w.equal("attempts", attempts.Load(), 2)
	w.equal("attempts of the dead letter", w.deadLetters(1)[0].Attempts, 2)
}

func testUnordered(w *world) {
	c := config()
	c.MinRetryDelay, c.MaxRetryDelay = 1000*time.Hour, 1000*time.Hour // delays have full jitter
	r := &outboxtest.RecordingPublisher{}
	faulty := faultIf(r, outboxtest.Refuse, func(m *outbox.Message) bool { return number(m) == 1 })
	relay, _ := w.run(w.Store, faulty, c)
	w.enqueueMany(4, func(n int) outbox.Event {
		return LooseEvent{Entity: "a", N: int64(n + 1)}
	})
	messages := w.wait(r, 3)
	w.equal("keys", fmt.Sprint(messages[0].Key, messages[1].Key, messages[2].Key), "aaa")
	eventually.True(w, "the first is put off", func() bool { return relay.Stats().Retried == 1 })
	w.equal("held keys", relay.Stats().Held, 0)
}

// later enqueues events with options.
func (w *world) later(e outbox.Event, opts ...outbox.EnqueueOption) outbox.ID {
	w.Helper()
	tx := w.begin()
	id := w.enqueueIn(tx, e, opts...)
	w.must(tx.Commit(w.Context()))
	return id
}

func testDelayed(w *world) {
	r := &outboxtest.RecordingPublisher{}
	w.run(w.Store, r, config())
	w.later(outboxtest.Event{Entity: "a", N: 1}, outbox.After(time.Hour))
	w.later(outboxtest.Event{Entity: "a", N: 2}, outbox.At(time.Now().Add(time.Hour)))
	began := time.Now()
	due := began.Add(50 * time.Millisecond)
	id := w.later(outboxtest.Event{Entity: "a", N: 3}, outbox.At(due))
	earliest, latest := due, due
	if now := time.Now(); now.After(due) { // It was due before a slow machine had enqueued it.
		earliest, latest = began, now
	}
	w.later(outboxtest.Event{Entity: "a", N: 4})
	messages := w.wait(r, 2)
	if early := time.Until(due); early > time.Millisecond {
		w.Errorf("both were published %v before the delayed one was due", early)
	}
	w.equal("published", sorted(numbers(messages, "a")), []int64{3, 4})
	delayed := messages[slices.Index(numbers(messages, "a"), 3)]
	w.equal("id of the delayed one", delayed.ID, id)
	at := delayed.CreatedAt
	if at.Before(earliest.Add(-time.Millisecond)) || at.After(latest.Add(time.Millisecond)) {
		w.Errorf("it says that it is of %v, want %v, when it was due", at, due)
	}
	eventually.Equal(w, "the outbox is empty", func() int { return len(w.all()) }, 0)
	backlog, err := w.outbox.CountBacklog(w.Context(), storage.CountBacklogParams{Limit: 100})
	w.must(err)
	w.equal("delayed and pending events", fmt.Sprint(backlog.Delayed, backlog.Pending), "2 0")
}

func testHoldingKey(w *world) {
	r := &outboxtest.RecordingPublisher{}
	relay, _ := w.run(w.Store, r, config())
	w.later(outboxtest.Event{Entity: "a", N: 1}, outbox.After(time.Hour), outbox.HoldingKey())
	w.enqueue(outboxtest.Event{Entity: "a", N: 2}, outboxtest.Event{Entity: "b", N: 1})
	w.equal("published", w.wait(r, 1)[0].Key, "b")
	eventually.Equal(w, "the key is held", func() int { return relay.Stats().Held }, 1)
	w.later(outboxtest.Event{Entity: "c", N: 1}, outbox.After(time.Millisecond),
		outbox.HoldingKey())
	w.enqueue(outboxtest.Event{Entity: "c", N: 2})
	w.equal("published in the end", numbers(w.wait(r, 3), "c"), []int64{1, 2})
}

func testDelayedOrder(w *world) {
	const n = 40
	enqueue := func(first time.Time) Tx {
		tx := w.begin()
		for i := range int64(n) {
			w.enqueueIn(tx, outboxtest.Event{Entity: "a", N: n - i},
				outbox.At(first.Add(time.Duration(n-i)*time.Microsecond)))
		}
		return tx
	}
	// Enqueueing must be done before the first one is due, however slow the machine is.
	first := time.Now().Add(100 * time.Millisecond)
	tx := enqueue(first)
	for lead := time.Second; time.Now().After(first); lead *= 2 {
		w.must(tx.Rollback(w.Context()))
		first = time.Now().Add(lead)
		tx = enqueue(first)
	}
	w.must(tx.Commit(w.Context()))
	eventually.True(w, "all are due", func() bool {
		moved, err := parts.Of(w.outbox).EnqueueDue(w.Context(),
			eventstore.EnqueueDueParams{Limit: 7})
		w.must(err)
		return moved.Enqueued == 0 && len(w.all()) == n
	})
	r := &outboxtest.RecordingPublisher{}
	w.run(w.Store, r, config())
	w.onceInOrder(w.wait(r, n), n)
}
