package simulate_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/eventually"
	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
)

func TestDirectKeyContinuesAfterTheConsumerParksAnEventInTwoVersions(t *testing.T) {
	forEachVersion(t, func(w *simulate.World, direct simulate.Change, r *reader) {
		r.config = func(c *inbox.Config) { c.MaxAttempts = 2 }
		store := startFailing(w, direct, r, outbox.OrderingKey)
		awaitEmptyOutbox(w, store)
		w.Want("order", order(store, r.name, "a"), 2)
		w.Want("dead letters", deadLetters(store), 0)
		r.failWith(nil)
		w.Command(0, "inbox replay --all"+write)
		store.Await("capturer a 1")
	})
}

func TestDirectParkedMessageStaysParkedWhileItsEventIsRepeated(t *testing.T) {
	withoutBroker(t, func(w *simulate.World, direct simulate.Change) {
		store, parking := w.Single(), &reader{name: "mailer", handles: "charge.created@1"}
		parking.failWith(outbox.Permanent(errRates))
		w.Command(0, "inbox pause capturer"+write)
		w.Start(direct, reading(parking, readerOf(1)))
		enqueue(w, store, entry{key: "a", N: 1}, 1)
		eventually.Equal(w, "parked messages", func() int { return deadMessages(store) }, 1)
		simulate.Pass(10 * time.Second)
		w.Want("calls", parking.called(), 1)

		store.Exec(`UPDATE outbox SET payload = CAST('{"n":2}' AS blob)`) // a correction
		if store.Int("SELECT count(*) FROM outbox WHERE key = 'a'") > 0 { // rather than a copy
			store.Await("mailer a 2")
		}
	})
}

func deadMessages(s *simulate.Store) int { return s.Int("SELECT count(*) FROM inbox_dead") }

func TestParkedEventFreesItsKeyWithinSeconds(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store, r := w.Single(), readerOf(1)
		r.config = func(c *inbox.Config) { c.MaxAttempts, c.OnFailure = 1, inbox.PolicyBlock }
		r.failWith(errRates)
		enqueue(w, store, entry{key: "a", N: 1}, 1)
		enqueue(w, store, entry{key: "a", N: 2}, 1)
		w.Start(reading(r), slowRetries)
		simulate.Pass(2 * time.Second)
		w.Command(0, "events park --key a"+write).Has("^1 failed event was parked")
		simulate.Pass(6 * time.Second)
		w.Want("order", order(store, r.name, "a"), 2)
	})
}

// slowRetries follows reading. It keeps blocked messages out of the consumer's database, and has
// them retried only after an hour.
func slowRetries(c *service.Config) {
	c.Relay.MaxRetryDelay = time.Hour
	c.Subscriber.MaxRetryDelay, c.Subscriber.MaxWaiting = time.Hour, -1
}

func TestBlockedKeyResumesWithinSecondsOfACommand(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		kafka   bool
		command string
		want    int
	}{{true, "replay", 12}, {false, "discard", 2}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			simulate.Test(t, func(w *simulate.World) {
				if c.kafka {
					w.UseKafka()
				}
				store, r := w.Single(), readerOf(1)
				r.config = func(c *inbox.Config) {
					c.MaxAttempts, c.OnFailure = 1, inbox.PolicyBlock
				}
				r.failWith(errRates)
				enqueue(w, store, entry{key: "a", N: 1}, 1)
				enqueue(w, store, entry{key: "a", N: 2}, 1)
				w.Start(reading(r), slowRetries)
				eventually.Equal(w, "blocked", func() int { return deadMessages(store) }, 1)
				r.failWith(nil)
				w.Command(0, "inbox "+c.command+" --all"+write)
				simulate.Pass(13 * time.Second)
				w.Want("order", order(store, r.name, "a"), c.want)
			})
		})
	}
}

func TestBlockedKeyResumesAfterItsRelayHasRestarted(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ independent, commandFirst bool }{
		{false, false}, {false, true}, {true, false}, {true, true},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			simulate.Test(t, func(w *simulate.World) {
				store, r := w.Single(), readerOf(1)
				r.config = func(c *inbox.Config) {
					c.MaxAttempts, c.OnFailure = 1, inbox.PolicyBlock
				}
				r.failWith(errRates)
				// This consumer is called first, and its error alone fills the stored text.
				verbose := &reader{name: "auditor", handles: "charge.created@1"}
				verbose.failWith(errors.New(strings.Repeat("failed ", 200)))
				changes := []simulate.Change{
					local(c.independent), reading(verbose, r), slowRetries,
				}
				enqueue(w, store, entry{key: "a", N: 1}, 1)
				enqueue(w, store, entry{key: "a", N: 2}, 1)
				first := w.Start(changes...)
				eventually.Equal(w, "blocked", func() int { return deadMessages(store) }, 1)
				first.Stop()
				verbose.failWith(nil)
				if !c.commandFirst {
					w.Start(changes...)
					simulate.Pass(time.Minute)
					w.Want("calls after one restart", r.called(), 2)
				}
				r.failWith(nil)
				w.Command(0, "inbox replay --all"+write)
				if c.commandFirst {
					w.Start(changes...)
				}
				simulate.Pass(13 * time.Second)
				w.Want("order", order(store, r.name, "a"), 12)
			})
		})
	}
}
