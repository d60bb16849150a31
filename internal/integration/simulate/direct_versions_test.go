//go:build servers

package simulate_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

var errRates = errors.New("the rates service is down")

// forEachVersion runs a test with a consumer whose unknown version follows the known one, and with
// a consumer whose unknown version precedes it.
func forEachVersion(t *testing.T, test func(*simulate.World, simulate.Change, *reader)) {
	t.Parallel()
	for version := 1; version <= 2; version++ {
		t.Run(fmt.Sprint("V", version), func(t *testing.T) {
			withoutBroker(t, func(w *simulate.World, direct simulate.Change) {
				test(w, direct, readerOf(version))
			})
		})
	}
}

// startFailing starts a replica whose consumer fails on the first of two events in two versions.
func startFailing(
	w *simulate.World, direct simulate.Change, r *reader, ordering outbox.Ordering,
) *simulate.Store {
	store := w.Single()
	r.failWith(errRates)
	enqueue(w, store, entry{key: "a", N: 1, ordering: ordering}, 1, 2)
	enqueue(w, store, entry{key: "a", N: 2, ordering: ordering}, 1, 2)
	w.Start(direct, reading(r))
	eventually.True(w, "two failures", func() bool { return r.called() >= 2 })
	return store
}

func awaitEmptyOutbox(w *simulate.World, s *simulate.Store) {
	w.Helper()
	eventually.Equal(w, "pending events", func() int { return pending(s) }, 0)
}

func TestDirectConsumersOfDifferentVersionsEachApplyAnEventOnce(t *testing.T) {
	withoutBroker(t, func(w *simulate.World, direct simulate.Change) {
		store := w.Single()
		readers := []*reader{
			{name: "third", handles: "charge.created@3"},
			{name: "first", handles: "charge.created@1"},
			{name: "second", handles: "charge.created@2"},
			{name: "tolerant", handles: "charge.created@2",
				config: func(c *inbox.Config) { c.Unknown = inbox.PolicyIgnore }},
			{name: "parking", handles: "charge.created@2",
				config: func(c *inbox.Config) { c.Unknown = inbox.PolicyPark }},
		}
		enqueue(w, store, entry{key: "a", N: 1}, 1, 2, 3)
		enqueue(w, store, entry{key: "a", N: 2}, 3, 2, 1)
		w.Start(direct, reading(readers...))
		awaitEmptyOutbox(w, store)
		for _, r := range readers {
			w.Want(r.name, order(store, r.name, "a"), 12)
		}
		w.Want("dead letters", deadLetters(store), 0)
		eventually.Equal(w, "parked messages",
			func() int { return store.Int("SELECT count(*) FROM inbox_dead") }, 0)
	})
}

func TestDirectEventInTwoVersionsRecoversFromAFailure(t *testing.T) {
	forEachVersion(t, func(w *simulate.World, direct simulate.Change, r *reader) {
		store := startFailing(w, direct, r, outbox.OrderingKey)
		r.failWith(nil)
		awaitEmptyOutbox(w, store)
		w.Want("order", order(store, r.name, "a"), 12)
		w.Want("dead letters", deadLetters(store), 0)
	})
}

func TestDirectVersionThatFailsGivesWayToTheNext(t *testing.T) {
	withoutBroker(t, func(w *simulate.World, direct simulate.Change) {
		store, r := w.Single(), readerOf(1)
		r.also = "charge.created@3"
		r.failWith(errRates)
		enqueue(w, store, entry{key: "a", N: 1}, 1, 2, 3)
		enqueue(w, store, entry{key: "a", N: 2}, 1, 2, 3)
		w.Start(direct, reading(r))
		awaitEmptyOutbox(w, store)
		w.Want("order", order(store, r.name, "a"), 12)
		if n := r.called(); n > 2 { // the first call may precede the copies of later versions
			w.Errorf("the failing version was called %d times, want at most 2", n)
		}
		w.Want("dead letters", deadLetters(store), 0)
	})
}

func TestDirectFailureIsNotRepeatedAtOnceIfTheNextVersionIsIgnored(t *testing.T) {
	withoutBroker(t, func(w *simulate.World, direct simulate.Change) {
		store, r := w.Single(), readerOf(1)
		r.config = func(c *inbox.Config) { c.Unknown = inbox.PolicyIgnore }
		r.failWith(errRates)
		enqueue(w, store, entry{key: "a", N: 1}, 1, 2)
		w.Start(direct, reading(r))
		eventually.Equal(w, "dead letters", func() int { return deadLetters(store) }, 1)
		w.Want("calls", r.called(), store.Int("SELECT attempts FROM outbox_dead"))
	})
}

func TestDirectEventInTwoVersionsDiesAndIsReplayedAsOne(t *testing.T) {
	forEachVersion(t, func(w *simulate.World, direct simulate.Change, r *reader) {
		store := startFailing(w, direct, r, outbox.OrderingKey)
		awaitEmptyOutbox(w, store)
		w.Want("order", order(store, r.name, "a"), 2)
		w.Want("dead letters", deadLetters(store), 2)
		w.Want("versions that followed another instead of using their own attempts", store.Int(
			"SELECT count(*) FROM outbox_dead WHERE last_error LIKE '%is a dead letter'"), 1)
		r.failWith(nil)
		w.Command(0, "dead replay --all"+write)
		awaitEmptyOutbox(w, store)
		w.Want("order after the replay", order(store, r.name, "a"), 21)
		w.Want("dead letters after the replay", deadLetters(store), 0)
	})
}

func TestDirectVersionThatIsReplayedAloneGetsItsAttempts(t *testing.T) {
	forEachVersion(t, func(w *simulate.World, direct simulate.Change, r *reader) {
		store := startFailing(w, direct, r, outbox.OrderingKey)
		awaitEmptyOutbox(w, store)
		w.Command(0, "dead replay --type "+r.handles+write)
		simulate.Pass(5 * time.Second)
		r.failWith(nil)
		awaitEmptyOutbox(w, store)
		w.Want("order after the replay", order(store, r.name, "a"), 21)
	})
}

func TestDirectEventInTwoVersionsIsParkedAsOne(t *testing.T) {
	forEachVersion(t, func(w *simulate.World, direct simulate.Change, r *reader) {
		r.config = func(c *inbox.Config) { c.MaxAttempts, c.OnFailure = 2, inbox.PolicyBlock }
		store := startFailing(w, direct, r, outbox.OrderingKey)
		simulate.Pass(allAttempts)
		w.Want("order while blocked", order(store, r.name, "a"), 0)
		w.Want("dead letters while blocked", deadLetters(store), 0)
		w.Command(0, "events park --all"+write)
		awaitEmptyOutbox(w, store)
		w.Want("order", order(store, r.name, "a"), 2)
		w.Want("dead letters", deadLetters(store), 2)
	})
}

func TestDirectStrictEventInTwoVersionsIsDiscardedAsOne(t *testing.T) {
	forEachVersion(t, func(w *simulate.World, direct simulate.Change, r *reader) {
		store := startFailing(w, direct, r, outbox.OrderingStrict)
		simulate.Pass(allAttempts)
		w.Want("order while blocked", order(store, r.name, "a"), 0)
		w.Command(0, "dead discard --all"+write)
		awaitEmptyOutbox(w, store)
		w.Want("order", order(store, r.name, "a"), 2)
	})
}

func TestDirectFailureOfOneVersionIsNotHiddenByAnother(t *testing.T) {
	inEveryOrder(t, func(w *simulate.World, direct simulate.Change, reading arrangement) {
		store := w.Single()
		healthy, failing := &reader{name: "mailer", handles: "charge.created@2"}, readerOf(1)
		failing.failWith(errRates)
		enqueue(w, store, entry{key: "a", N: 1}, 1, 2)
		enqueue(w, store, entry{key: "a", N: 2}, 1, 2)
		w.Start(direct, reading(healthy, failing))
		store.Await("mailer a 1")
		w.Want("dead letters before the healthy consumer had the event", deadLetters(store), 0)
		awaitEmptyOutbox(w, store)
		w.Want("healthy", order(store, "mailer", "a"), 12)
		w.Want("failing", order(store, "capturer", "a"), 2)
		w.Want("dead letters", deadLetters(store), 2)
	})
}

func TestDirectVersionsWithoutAKeyDieTogether(t *testing.T) {
	forEachVersion(t, func(w *simulate.World, direct simulate.Change, r *reader) {
		store := w.Single()
		r.failWith(errRates)
		enqueue(w, store, entry{N: 1}, 1, 2)
		w.Start(direct, reading(r))
		awaitEmptyOutbox(w, store)
		w.Want("dead letters", deadLetters(store), 2)
	})
}

// A dead letter can be replayed before the event's other version has followed it.
func TestDirectVersionFindsItsTwinBehindABacklog(t *testing.T) {
	withoutBroker(t, func(w *simulate.World, direct simulate.Change) {
		store, r := w.Single(), readerOf(1)
		enqueue(w, store, entry{key: "a", N: 1}, 1, 2)
		for range 5 {
			enqueue(w, store, entry{key: "a", N: 2}, 1, 2)
		}
		store.Exec(`UPDATE outbox SET seq = (SELECT max(seq) + 1 FROM outbox)
			WHERE seq = (SELECT min(seq) FROM outbox)`)
		w.Start(direct, reading(r))
		simulate.Pass(30 * time.Minute) // with webhooks, only one retry in 16 looks for the twin
		awaitEmptyOutbox(w, store)
		w.Want("order", order(store, r.name, "a"), 122222)
		w.Want("dead letters", deadLetters(store), 0)
	})
}
