//go:build servers

package simulate_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/service"
)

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
				w.Command(0, "inbox park --all"+write).Has("^0 messages", "sender's events park")
				r.failWith(nil)
				w.Command(0, "inbox "+c.command+" --all"+write)
				simulate.Pass(13 * time.Second)
				w.Want("order", order(store, r.name, "a"), c.want)
			})
		})
	}
}

// shortDelays must not shorten the time for which a relay watches a blocked event.
var shortDelays = eventstore.Policy{MinRetryDelay: time.Second, MaxRetryDelay: 2 * time.Second}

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
				store.Exec("UPDATE outbox SET policy = '" + shortDelays.String() + "'")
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

func TestEarlyRetryDoesNotRunABlockedMessageThatCrashedTheProcess(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store, r := w.Single(), readerOf(1)
		r.config = func(c *inbox.Config) { c.MaxAttempts, c.OnFailure = 2, inbox.PolicyBlock }
		enqueue(w, store, entry{key: "a", N: 1}, 1)
		// Two attempts began and never ended.
		store.Exec("UPDATE outbox SET attempts = 2")
		store.Exec("INSERT INTO inbox_attempt (consumer, event_id, version, attempts, begun) " +
			"SELECT 'capturer', id, version, 2, 1 FROM outbox")
		first := w.Start(reading(r), slowRetries)
		eventually.Equal(w, "blocked", func() int { return deadMessages(store) }, 1)
		first.Stop()
		w.Start(reading(r), slowRetries)
		simulate.Pass(time.Minute)
		w.Want("calls after a restart", r.called(), 0)
		w.Command(0, "events retry-now --all"+write)
		simulate.Pass(time.Minute)
		w.Want("calls after retry-now", r.called(), 0)
		w.Command(0, "inbox replay --all"+write)
		store.Await("capturer a 1")
	})
}
