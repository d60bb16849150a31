package simulate_test

import (
	"testing"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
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
