//go:build servers

package simulate_test

import (
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
)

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
