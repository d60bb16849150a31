package inbox_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func TestKeepSlowSetsSparesBatchesAndSets(t *testing.T) {
	eachSharing(t, func(string) time.Duration { return 6 * time.Second }, func(s *sharing) {
		ctx := env.With(s.t.Context(), env.Env{KeepSlowSets: true})
		for n := range 12 {
			m := &outbox.Message{ID: uuid.New(), Type: "x", Version: 1, Key: fmt.Sprint(n)}
			s.running.Go(func() { _, _ = s.Handle(ctx, m) })
			synctest.Wait()
		}
		s.running.Wait()
		if got := s.cancelled.Load(); got != 0 {
			s.t.Errorf("%d calls were cancelled, want none", got)
		}
	})
}

func TestRefusalOfAHangingMessageKeepsItsTimeout(t *testing.T) {
	hang := func(string) time.Duration { return time.Hour }
	eachConfig(t, []inbox.Config{{CancelSlowAfter: time.Second}}, hang, func(s *sharing) {
		inbox.NewRetrier(s.Inbox, inbox.RetryConfig{Slots: make(chan struct{}, 4)})
		var refusals atomic.Int32
		for range 4 {
			m := &outbox.Message{ID: uuid.New(), Type: "x", Version: 1}
			s.running.Go(func() {
				for range 2 {
					ctx, cancel := context.WithTimeout(s.t.Context(), 9*time.Second)
					_, err := s.Handle(ctx, m)
					cancel()
					if errors.Is(err, delivery.ErrCrowded) {
						refusals.Add(1)
					}
					if !strings.Contains(err.Error(), "the handler timed out after 9s") {
						s.t.Errorf("got %v, want the timeout", err)
					}
				}
			})
		}
		s.running.Wait()
		if refusals.Load() == 0 {
			s.t.Error("no retry was refused")
		}
	})
}

// samplingStore counts the attempts that are counted in advance.
type samplingStore struct {
	*memStore
	begun atomic.Int32
}

func (s *samplingStore) Parts() storage.Parts { return s.replacedBy(s) }

func (s *samplingStore) BeginAttempt(
	context.Context, consumerstore.BeginAttemptParams,
) (consumerstore.BeginAttemptResult, error) {
	s.begun.Add(1)
	return consumerstore.BeginAttemptResult{Begun: true}, nil
}

func TestOrdinaryRedeliveriesKeepTheirSetsAndFewAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, calls := &samplingStore{memStore: newMemStore()}, 0
		handle := func(context.Context, []inbox.Delivered[string]) error {
			calls++
			return nil
		}
		route := func(ctx context.Context, _ *memTx, m *outbox.Message) error {
			return inbox.JoinSet(ctx, m, m.Key, handle)
		}
		i := inbox.New("books", inbox.Store[*memTx](store),
			map[string]inbox.Route[*memTx]{"x@1": route}).Configure(inbox.Config{Set: 100})
		attempts := []func(context.Context) (inbox.Outcome, error){
			func(ctx context.Context) (inbox.Outcome, error) {
				return i.Handle(ctx, &outbox.Message{ID: uuid.New(), Type: "x", Version: 1})
			},
		}
		results := inbox.HandleRun(inbox.ContextWithRedelivery(t.Context()),
			slices.Values(slices.Repeat(attempts, 100)))
		if got := fmt.Sprint(len(results), calls, store.begun.Load()); got != "100 1 8" {
			t.Errorf("results, calls and counted attempts: got %s, want 100 1 8", got)
		}
	})
}
