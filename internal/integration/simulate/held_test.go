//go:build servers

package simulate_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/console"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// arrangement is like the function reading, but chooses the order of the two consumers.
type arrangement func(a, b *reader) simulate.Change

// inEveryOrder runs a test with two consumers without a broker, with each of them called first.
func inEveryOrder(t *testing.T, test func(*simulate.World, simulate.Change, arrangement)) {
	t.Parallel()
	for name, arrange := range map[string]arrangement{
		"Forwards":  func(a, b *reader) simulate.Change { return reading(a, b) },
		"Backwards": func(a, b *reader) simulate.Change { return reading(b, a) },
	} {
		t.Run(name, func(t *testing.T) {
			withoutBroker(t, func(w *simulate.World, direct simulate.Change) {
				test(w, direct, arrange)
			})
		})
	}
}

// defaultReader has the default policy, and fails on event 1.
func defaultReader(err error) *reader {
	r := readerOf(1)
	r.config = func(c *inbox.Config) { c.OnFailure = inbox.PolicyDefault }
	r.failWith(err)
	return r
}

func defaultAttempts(c *service.Config) { c.Relay.MaxAttempts = 0 }

func TestFailedMessageHoldsItsKeyForAnOperator(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]int{"replay": 12, "discard": 2} {
		test := func(w *simulate.World, use simulate.Change, _ bool) {
			store, r := w.Single(), defaultReader(outbox.Permanent(errRates))
			enqueueTwo(w, store)
			enqueue(w, store, entry{key: "b", N: 3}, 1)
			w.Start(use, reading(r))
			awaitCalls(w, r, 1)
			r.failWith(nil) // so that any retry would succeed
			simulate.Pass(time.Minute)
			w.Want("fate", fateOf(store), keyBlocked)
			w.Want("another key", order(store, r.name, "b"), 3)

			status := w.Status().Has("keys held by a failed message: 1;", `key: a\s`)
			advice := regexp.MustCompile(`inbox replay (--consumer capturer [0-9a-f-]{36})`)
			blocker := advice.FindStringSubmatch(status.Text)[1]
			w.Console(console.Config{})("/", "").Has("keys held by a failed message", blocker)
			w.Command(0, "inbox "+command+" "+blocker+write)
			awaitOrder(w, store, want)
		}
		t.Run(command, func(t *testing.T) { onEveryTransport(t, test) })
	}
}

func TestHeldKeyContinuesWithinSecondsOfADiscard(t *testing.T) {
	withoutBroker(t, func(w *simulate.World, direct simulate.Change) {
		store, r := w.Single(), defaultReader(outbox.Permanent(errRates))
		enqueueTwo(w, store)
		w.Start(direct, reading(r), slowRetries)
		eventually.Equal(w, "held", func() int { return deadMessages(store) }, 1)
		simulate.Pass(20 * time.Second)

		w.Command(0, "inbox discard --all"+write)
		simulate.Pass(13 * time.Second)
		w.Want("order", order(store, r.name, "a"), 2)
	})
}

func TestOrdinaryErrorIsRetriedWithoutLimit(t *testing.T) {
	onEveryTransport(t, func(w *simulate.World, use simulate.Change, _ bool) {
		store, r := w.Single(), defaultReader(errRates)
		enqueueTwo(w, store)
		w.Start(use, reading(r), defaultAttempts)
		awaitCalls(w, r, 15)
		w.Want("fate", fateOf(store), keyWaits)

		r.failWith(nil)
		awaitOrder(w, store, 12)
	})
}

func TestAnotherConsumersFailuresDoNotReleaseAHeldKey(t *testing.T) {
	inEveryOrder(t, func(w *simulate.World, direct simulate.Change, reading arrangement) {
		store, r := w.Single(), defaultReader(outbox.Permanent(errRates))
		other := &reader{name: "auditor", handles: "charge.created@1"}
		other.failWith(errRates)
		enqueueTwo(w, store)
		w.Start(direct, reading(other, r))
		simulate.Pass(allAttempts + 20*time.Second)
		w.Want("order", order(store, r.name, "a"), 0)
		w.Want("calls", r.called(), 1)
	})
}

// The later messages of the held key stay with the broker, behind which other keys continue.
func TestOtherKeysContinueWhenHeldKeysHaveFilledMaxWaiting(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.UseKafka()
		store, r := w.Single(), defaultReader(outbox.Permanent(errRates))
		for n := range int64(8) {
			enqueue(w, store, entry{key: "a", N: n + 1}, 1)
		}
		w.Start(reading(r), func(c *service.Config) { c.Subscriber.MaxWaiting = 3 })
		awaitCalls(w, r, 1)
		simulate.Pass(time.Minute)
		w.Want("stored messages", store.Int("SELECT count(*) FROM inbox_dead") <= 4, true)

		const others = 40 // so that some share the held key's partition
		for n := range others {
			enqueue(w, store, entry{key: fmt.Sprint("other", n), N: 2}, 1)
		}
		effects := func() int { return store.Int("SELECT count(*) FROM effect") }
		eventually.Equal(w, "effects of other keys", effects, others)

		r.failWith(nil)
		w.Command(0, "inbox replay --all"+write)
		awaitOrder(w, store, 12345678)
	})
}

// refusingWrapper refuses every message before its inbox gets it.
type refusingWrapper struct{ inbox.Maintained }

func (refusingWrapper) Handle(context.Context, *outbox.Message) (inbox.Outcome, error) {
	return inbox.OutcomeFailed, errors.New("the signature is invalid")
}

func TestWrappersRefusalUsesTheRelaysAttempts(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store, r := w.Single(), readerOf(1)
		r.config = func(c *inbox.Config) { c.MaxAttempts = 3 }
		enqueue(w, store, entry{key: "a", N: 1}, 1)
		w.Start(local(false), reading(r), defaultAttempts, func(c *service.Config) {
			c.Handlers.Consumers[0].Inbox = refusingWrapper{c.Handlers.Consumers[0].Inbox}
		})
		eventually.Equal(w, "dead letters", func() int { return deadLetters(store) }, 1)
	})
}
