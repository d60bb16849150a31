package inbox_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// countingStore keeps counts that never age, as after its clock was set back.
type countingStore struct {
	*memStore
	counts map[consumerstore.ReadAttemptsParams]int32
}

func (s countingStore) Parts() storage.Parts { return s.replacedBy(s) }

func (s countingStore) CountFailure(
	_ context.Context, _ any, p consumerstore.CountFailureParams,
) (consumerstore.CountFailureResult, error) {
	s.counts[consumerstore.ReadAttemptsParams(p)]++
	return consumerstore.CountFailureResult{Attempts: s.counts[consumerstore.ReadAttemptsParams(
		p)]}, nil
}

func (s countingStore) ReadAttempts(
	_ context.Context, p consumerstore.ReadAttemptsParams,
) (consumerstore.ReadAttemptsResult, error) {
	return consumerstore.ReadAttemptsResult{Attempts: s.counts[p]}, nil
}

func TestUnhandledImportedEventWaitsOnlyWhileItMayBeHandled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := countingStore{newMemStore(), map[consumerstore.ReadAttemptsParams]int32{}}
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
		waits("ledger.posted", false)
		old = start("order.placed@1")
		waits("ledger.posted", false)

		next := start("ledger.posted@1")
		for range 200 {
			if err := next.Upkeep(t.Context()); err != nil {
				t.Fatal(err)
			}
			waits("ledger.posted", true)
			time.Sleep(consumerstore.UpkeepInterval)
		}
		time.Sleep(time.Minute)
		waits("ledger.posted", false)
	})
}

func TestIdleReleaseCountsUntilItMissesAPoll(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		limits := &env.Resources{PollInterval: func() time.Duration { return time.Second }}
		ctx := env.With(t.Context(), env.Env{Shared: limits})
		s := countingStore{newMemStore(), map[consumerstore.ReadAttemptsParams]int32{}}
		start := func(handles string) *inbox.Inbox[*memTx] {
			routes := map[string]inbox.Route[*memTx]{handles: inbox.RouteTo(record)}
			return inbox.New("books", s, routes).Configure(
				inbox.Config{Sources: []string{"orders"}})
		}
		old, next := start("order.placed@1"), start("order.paid@1")
		waitsFor := func(d time.Duration) bool {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
				got, _ := old.Handle(ctx, &outbox.Message{Source: "orders", Type: "order.paid"})
				if got == inbox.OutcomeIgnored {
					return false
				}
			}
			return true
		}
		for range 20 {
			if err := next.Upkeep(ctx); err != nil || !waitsFor(2*time.Minute) {
				t.Fatalf("the event was ignored although the release answers polls (%v)", err)
			}
		}
		if waitsFor(10 * time.Second) {
			t.Error("the event still waits after an unanswered poll")
		}
		recovered := time.Now()
		limits.Recovered.Store(&recovered)
		if !waitsFor(time.Minute) || waitsFor(10*time.Second) {
			t.Error("after an outage, the release must have one more minute to answer")
		}
	})
}

// parkingStore counts dead messages.
type parkingStore struct {
	countingStore
	parked *int
}

func (s parkingStore) Parts() storage.Parts { return s.replacedBy(s) }

func (s parkingStore) AddDeadMessage(
	context.Context, any, consumerstore.AddDeadMessageParams,
) (consumerstore.AddDeadMessageResult, error) {
	*s.parked++
	return consumerstore.AddDeadMessageResult{}, nil
}

func TestEventOfARolledBackReleaseFreesItsKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		counts := countingStore{newMemStore(), map[consumerstore.ReadAttemptsParams]int32{}}
		s := parkingStore{counts, new(int)}
		start := func(knows ...string) inbox.Handler {
			routes := map[string]inbox.Route[*memTx]{"order.placed@1": inbox.RouteTo(record)}
			return inbox.New("books", s, routes).Configure(
				inbox.Config{Catalogue: inbox.Catalogue{Service: "orders", Former: knows}})
		}
		expect := func(h inbox.Handler, want inbox.Outcome, parked int) {
			t.Helper()
			got, err := h.Handle(t.Context(), &outbox.Message{Source: "orders", Type: "order.paid"})
			if got != want || *s.parked != parked {
				t.Fatalf("got %v, %v, %d parked; want %v, %d", got, err, *s.parked, want, parked)
			}
		}
		old := start()
		expect(old, inbox.OutcomeFailed, 0)
		time.Sleep(time.Minute)
		expect(old, inbox.OutcomeParked, 1)
		expect(start("order.paid"), inbox.OutcomeIgnored, 1)
		expect(old, inbox.OutcomeIgnored, 1)
	})
}

// slowStore counts only once release is closed.
type slowStore struct {
	countingStore
	release chan struct{}
}

func (s slowStore) Parts() storage.Parts { return s.replacedBy(s) }

func (s slowStore) CountFailure(
	ctx context.Context, tx any, p consumerstore.CountFailureParams,
) (consumerstore.CountFailureResult, error) {
	<-s.release
	return s.countingStore.CountFailure(ctx, tx, p)
}

func TestReplicaHandlesNothingBeforeItsFirstNotice(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		counts := countingStore{newMemStore(), map[consumerstore.ReadAttemptsParams]int32{}}
		s := slowStore{counts, make(chan struct{})}
		notices := -1
		i := inbox.New("books", s, map[string]inbox.Route[*memTx]{
			"order.placed@1": func(context.Context, *memTx, *outbox.Message) error {
				notices = len(s.counts)
				return nil
			},
		}).Configure(inbox.Config{Sources: []string{"orders"}})
		go func() { _ = i.Upkeep(t.Context()) }()
		synctest.Wait()
		go func() {
			_, _ = i.Handle(t.Context(), &outbox.Message{Type: "order.placed", Version: 1})
		}()
		synctest.Wait()
		close(s.release)
		synctest.Wait()
		if notices < 1 {
			t.Errorf("the handler saw %d notices, want at least 1", notices)
		}
	})
}
