package inbox_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// countingStore keeps counts that never age, as after its clock was set back.
type countingStore struct {
	*memStore
	counts map[inbox.ReadAttemptsParams]int32
}

func (s countingStore) CountFailure(
	_ context.Context, _ *memTx, p inbox.CountFailureParams,
) (inbox.CountFailureResult, error) {
	s.counts[inbox.ReadAttemptsParams(p)]++
	return inbox.CountFailureResult{Attempts: s.counts[inbox.ReadAttemptsParams(p)]}, nil
}

func (s countingStore) ReadAttempts(
	_ context.Context, p inbox.ReadAttemptsParams,
) (inbox.ReadAttemptsResult, error) {
	return inbox.ReadAttemptsResult{Attempts: s.counts[p]}, nil
}

func TestUnhandledImportedEventWaitsOnlyWhileItMayBeHandled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := countingStore{newMemStore(), map[inbox.ReadAttemptsParams]int32{}}
		start := func(handles string) *inbox.Inbox[*memTx] {
			routes := map[string]inbox.Route[*memTx]{handles: inbox.RouteTo(record)}
			return inbox.New("books", s, routes).Configure(inbox.Config{
				Sources:  []string{"orders"},
				Imported: map[string][]string{"orders": {"order.placed", "order.paid"}},
			})
		}
		old := start("order.placed@1")
		waits := func(name string, want bool) {
			t.Helper()
			got, err := old.Handle(t.Context(), &outbox.Message{Source: "orders", Type: name})
			if errors.Is(err, inbox.ErrUnknownEvent) != want ||
				(got == inbox.OutcomeIgnored) == want {
				t.Fatalf("%s: got %v, %v, want waiting to be %v", name, got, err, want)
			}
		}
		waits("order.paid", false)
		waits("ledger.posted", true)
		time.Sleep(5 * time.Minute)
		waits("ledger.posted", false)
		old = start("order.placed@1")
		waits("ledger.posted", false)

		next := start("ledger.posted@1")
		for range 200 {
			if err := next.Upkeep(t.Context()); err != nil {
				t.Fatal(err)
			}
			waits("ledger.posted", true)
			time.Sleep(inbox.UpkeepInterval)
		}
		time.Sleep(time.Minute)
		waits("ledger.posted", false)
	})
}
