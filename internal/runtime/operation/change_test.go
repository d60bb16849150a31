package operation_test

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// The console compares revisions, so that a confirmed discard cannot remove a newer correction.
func TestCorrectionChangesTheRevisionOfItsDeadLetter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New(1)
		relay, err := outbox.NewRelay(store, &outboxtest.FaultyPublisher{
			Decide: func(*outbox.Message) outboxtest.Fault { return outboxtest.RefuseForGood },
		}, outbox.Config{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		var seen []operation.Row
		for n := range int64(2) {
			time.Sleep(time.Second) // simulated time
			tx := store.Begin()
			_, err := tx.Enqueue(t.Context(), []outbox.Event{outboxtest.Event{Entity: "a", N: n}},
				outbox.WithID(outbox.ID{1}))
			commitErr := tx.Commit()
			_, runErr := relay.RunOnce(t.Context())
			rows, selectErr := operation.Changes["dead discard"].Select(
				t.Context(), parts.Of(store), operation.Selection{})
			if err := errors.Join(err, commitErr, runErr, selectErr); err != nil {
				t.Fatal(err)
			}
			seen = append(seen, rows...)
		}
		if len(seen) != 2 || seen[0].Position != seen[1].Position ||
			seen[0].Revision == seen[1].Revision {
			t.Errorf("got %+v, want one position with two revisions", seen)
		}
	})
}
