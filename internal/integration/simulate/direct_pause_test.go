//go:build servers

package simulate_test

import (
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/console"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
)

func TestDirectPauseKeepsEventsInTheOutbox(t *testing.T) {
	withoutBroker(t, func(w *simulate.World, direct simulate.Change) {
		testDirectPause(w, w.Single(), direct)
	})
}

func TestDirectPauseCoversSeveralStores(t *testing.T) {
	withoutBroker(t, func(w *simulate.World, direct simulate.Change) {
		testDirectPause(w, w.Add("a", "b")[1], direct, toStore("b"))
	})
}

func testDirectPause(w *simulate.World, store *simulate.Store, changes ...simulate.Change) {
	paused, mailer := readerOf(1), &reader{name: "mailer", handles: "charge.created@2"}
	paused.config = func(c *inbox.Config) { c.Unknown = inbox.PolicyIgnore }
	changes = append(changes,
		reading(paused, mailer, &reader{name: "auditor", handles: "charge.captured@1"}))
	first := w.Start(changes...)
	paused.failWith(outbox.Permanent(errRates))
	enqueue(w, store, entry{key: "parked", N: 1}, 2, 1)
	eventually.Equal(w, "parked messages",
		func() int { return store.Int("SELECT count(*) FROM inbox_dead") }, 1)
	awaitEmptyOutbox(w, store)

	w.Command(0, "inbox pause capturer"+write)
	simulate.Pass(10 * time.Second)
	paused.failWith(nil)
	w.Command(0, "inbox replay --all"+allStores(store)+write)
	for n := int64(2); n <= 4; n++ {
		enqueue(w, store, entry{key: "a", N: n}, 1, 2)
		enqueue(w, store, entry{key: "b", N: n, name: "charge.captured"}, 1)
	}
	store.Await("mailer a 2", "auditor b 4")
	first.Stop()
	w.Start(changes...)
	simulate.Pass(allAttempts)
	w.Want("events during the pause", order(store, "capturer", "a"), 0)
	w.Want("replays during the pause", order(store, "capturer", "parked"), 0)
	w.Want("attempts", store.Int("SELECT coalesce(max(attempts), 0) FROM outbox"), 0)
	w.Want("dead letters", deadLetters(store), 0)

	w.Command(0, "inbox resume capturer"+write)
	simulate.Pass(15 * time.Second)
	w.Want("events", order(store, "capturer", "a"), 234)
	w.Want("the other consumer's events", order(store, "mailer", "a"), 234)
	store.Await("capturer parked 1")
}

func allStores(s *simulate.Store) string {
	if s.Location.Name == "" {
		return ""
	}
	return " --all-stores"
}

func TestDirectPauseKeepsAnEventOnWhichAnotherConsumerFails(t *testing.T) {
	inEveryOrder(t, func(w *simulate.World, direct simulate.Change, reading arrangement) {
		store, failing := w.Single(), &reader{name: "mailer", handles: "charge.created@1"}
		failing.failWith(errRates)
		w.Command(0, "inbox pause capturer"+write)
		w.Start(direct, reading(failing, readerOf(1)))
		enqueue(w, store, entry{key: "a", N: 1}, 1)
		simulate.Pass(allAttempts)
		w.Command(0, "inbox resume capturer"+write)
		store.Await("capturer a 1")
	})
}

func TestDirectPauseIsReported(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store := w.Single()
		w.Start()
		simulate.Pass(15 * time.Second)
		w.Console(console.Config{})("/?all=1", "").Has("kind=consumer&amp;name=capturer")
		w.Command(0, "inbox pause capturer"+write)
		w.Status().Has(`it is paused; replicas that have not stopped yet: 1$`)
		simulate.Pass(15 * time.Second)
		w.Status().Has(`consumer capturer: it is paused$`)
		event := store.Event()
		w.Command(0, "inbox resume capturer"+write)
		store.Await(event)
		simulate.Pass(15 * time.Second)
		w.Status().Lacks("attention")
	})
}

// opaque wraps an inbox without embedding it, and so hides its pause.
type opaque struct{ inbox.Maintained }

func TestDirectConsumerThatWouldIgnoreAPauseCannotBePaused(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.Single()
		w.Start(func(c *service.Config) {
			c.Handlers.Consumers[0].Inbox = opaque{c.Handlers.Consumers[0].Inbox}
		})
		simulate.Pass(15 * time.Second)
		w.Command(2, "inbox pause capturer").Has("would ignore that")
		w.Console(console.Config{})("/?all=1", "").
			Has(`^200$`, "capturer").Lacks("kind=consumer&amp;name=capturer")
		w.Command(0, "inbox resume capturer")
	})
}

func TestDirectReceiversWithDifferentNamesDoNotWaitForEachOther(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store := w.Single()
		named := func(name string) simulate.Change {
			return func(c *service.Config) { c.Transport = &loopback{name: name} }
		}
		w.Start(named("back office"), simulate.Roles("consume"),
			reading(readerOf(1), &reader{name: "mailer", handles: "charge.created@1"}))
		unnamed := w.Start(named(""), reading(readerOf(1)))
		simulate.Pass(15 * time.Second)
		enqueue(w, store, entry{key: "a", N: 1}, 1)
		simulate.Pass(15 * time.Second)
		w.Want("effects without a name", store.Applied("capturer a 1"), 0)
		w.Command(0, "events list").Has("the replica lacks a consumer")
		unnamed.Stop()
		w.Start(named("shop"), reading(readerOf(1)))
		store.Await("capturer a 1")
	})
}
