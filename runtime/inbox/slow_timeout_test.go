package inbox_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// sharing is a consumer of batches or sets whose handler takes as long as work says.
type sharing struct {
	*inbox.Inbox[*memTx]
	t         *testing.T
	routes    map[string]inbox.Route[*memTx]
	running   sync.WaitGroup
	applied   atomic.Int64
	cancelled atomic.Int64
}

func eachSharing(t *testing.T, work func(key string) time.Duration, test func(*sharing)) {
	eachConfig(t, []inbox.Config{{Batch: 10}, {Set: 10}}, work, test)
}

func eachConfig(
	t *testing.T, configs []inbox.Config, work func(key string) time.Duration, test func(*sharing),
) {
	for _, config := range configs {
		t.Run(fmt.Sprint("batch ", config.Batch, ", set ", config.Set), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &sharing{t: t}
				handle := func(ctx context.Context, all []inbox.Delivered[string]) error {
					for _, d := range all {
						select {
						case <-time.After(work(d.Event)):
						case <-ctx.Done():
							s.cancelled.Add(1)
							return ctx.Err()
						}
					}
					return nil
				}
				route := func(ctx context.Context, _ *memTx, m *outbox.Message) error {
					return inbox.JoinSet(ctx, m, m.Key, handle)
				}
				s.routes = map[string]inbox.Route[*memTx]{"x@1": route}
				s.Inbox = inbox.New("books", inbox.Store[*memTx](newMemStore()), s.routes).
					Configure(config)
				test(s)
				s.running.Wait()
			})
		})
	}
}

func (s *sharing) deliver(keys ...string) {
	for _, key := range keys {
		s.running.Go(func() {
			m := &outbox.Message{ID: uuid.New(), Type: "x", Version: 1, Key: key}
			if outcome, err := s.Handle(s.t.Context(), m); outcome != inbox.OutcomeApplied {
				s.t.Errorf("%s: got %v, %v", key, outcome, err)
			}
			s.applied.Add(1)
		})
		synctest.Wait()
	}
}

func TestSlowKeysGiveUpTheirBatchesAndSets(t *testing.T) {
	work := func(key string) time.Duration {
		return map[string]time.Duration{"slow": time.Hour, "quick": time.Millisecond}[key]
	}
	eachSharing(t, work, func(s *sharing) {
		for round := range int64(5) {
			s.deliver("slow", "slow", "quick", "slow", "quick", "quick")
			time.Sleep(20 * time.Second)
			s.deliver("quick", "quick", "quick", "quick", "quick", "quick", "quick", "quick")
			time.Sleep(time.Second)
			if got, want := s.applied.Load(), 11*(round+1); got != want {
				s.t.Errorf("round %d: %d quick events were applied, want %d", round, got, want)
			}
		}
	})
}

func TestShortTimeoutCostsAHealthyMessageAtMostOneDelivery(t *testing.T) {
	work := func(key string) time.Duration {
		return map[string]time.Duration{"slow": time.Hour, "quick": time.Millisecond}[key]
	}
	eachSharing(t, work, func(s *sharing) {
		handle := func(m *outbox.Message) error {
			ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Second)
			defer cancel()
			_, err := s.Handle(ctx, m)
			return err
		}
		var all []*outbox.Message
		for _, key := range slices.Repeat([]string{"slow", "slow", "slow", "quick"}, 20) {
			all = append(all, &outbox.Message{ID: uuid.New(), Type: "x", Version: 1, Key: key})
		}
		for round := range 2 {
			for _, m := range all {
				s.running.Go(func() {
					err := handle(m)
					isExcused := round == 0 && errors.Is(err, delivery.ErrDelayed)
					if m.Key == "quick" && err != nil && !isExcused {
						s.t.Errorf("round %d: %v", round, err)
					}
				})
				synctest.Wait()
			}
			s.running.Wait()
		}
	})
}

// lockedStore is a store whose inbox table is locked, as by a migration.
type lockedStore struct{ *memStore }

func (s lockedStore) Parts() storage.Parts { return s.replacedBy(s) }

func (lockedStore) Claim(
	ctx context.Context, _ any, _ consumerstore.ClaimParams,
) (consumerstore.ClaimResult, error) {
	<-ctx.Done()
	return consumerstore.ClaimResult{}, ctx.Err()
}

func TestTimeoutInTheDatabaseIsNotBlamedOnOtherMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		route := func(context.Context, *memTx, *outbox.Message) error { return nil }
		i := inbox.New("books", inbox.Store[*memTx](lockedStore{newMemStore()}),
			map[string]inbox.Route[*memTx]{"x@1": route}).Configure(inbox.Config{Batch: 10})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := i.Handle(ctx, &outbox.Message{ID: uuid.New(), Type: "x", Version: 1})
		if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, delivery.ErrDelayed) {
			t.Errorf("got %v, want a plain timeout", err)
		}
	})
}

func TestBatchesAndSetsThatAreAlwaysSlowMayFinish(t *testing.T) {
	eachSharing(t, func(string) time.Duration { return 3 * time.Second }, func(s *sharing) {
		for range 20 {
			s.deliver("a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l")
			s.running.Wait()
		}
		if got := s.cancelled.Load(); got > 4 {
			s.t.Errorf("%d calls were cancelled, want only those before the limit had grown", got)
		}
	})
}

func TestBatchWhoseHandlersFinishIsNotCancelled(t *testing.T) {
	work := func(string) time.Duration { return 3 * time.Second }
	eachConfig(t, []inbox.Config{{Batch: 10}}, work, func(s *sharing) {
		s.deliver("a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l")
		time.Sleep(13 * time.Second) // for the first two, two of the batch, and the rest singly
		if applied, cancelled := s.applied.Load(), s.cancelled.Load(); applied != 12 ||
			cancelled != 0 {
			s.t.Errorf("%d events were applied and %d calls cancelled", applied, cancelled)
		}
	})
}

func TestCancelSlowAfterSparesBatchesAndSets(t *testing.T) {
	configs := []inbox.Config{
		{Batch: 10, CancelSlowAfter: time.Hour}, {Set: 10, CancelSlowAfter: time.Hour},
	}
	eachConfig(t, configs, func(string) time.Duration { return time.Minute }, func(s *sharing) {
		s.deliver("a", "b", "c", "d", "e", "f")
		s.running.Wait()
		if got := s.cancelled.Load(); got != 0 {
			s.t.Errorf("%d calls were cancelled", got)
		}
	})
}

func TestSlowBatchesAndSetsThatAreSparedLetOthersStart(t *testing.T) {
	configs := []inbox.Config{
		{Batch: 10, CancelSlowAfter: time.Hour}, {Set: 10, CancelSlowAfter: time.Hour},
	}
	work := func(key string) time.Duration {
		return map[string]time.Duration{"slow": time.Minute, "quick": time.Millisecond}[key]
	}
	eachConfig(t, configs, work, func(s *sharing) {
		for range 3 {
			s.deliver("slow", "slow", "slow", "slow")
			time.Sleep(time.Second)
		}
		time.Sleep(10 * time.Second)
		s.deliver("quick")
		time.Sleep(6 * time.Second)
		if s.applied.Load() != 1 {
			s.t.Error("the quick event is still waiting")
		}
	})
}

func TestKeysOfASetThatWasTooSlowStillFormSets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		handle := func(ctx context.Context, _ []inbox.Delivered[int]) error {
			calls.Add(1)
			select { // as a bulk request does, whatever its size
			case <-time.After(8 * time.Second):
			case <-ctx.Done():
			}
			return ctx.Err()
		}
		route := func(ctx context.Context, _ *memTx, m *outbox.Message) error {
			return inbox.JoinSet(ctx, m, 0, handle)
		}
		i := inbox.New("books", inbox.Store[*memTx](newMemStore()),
			map[string]inbox.Route[*memTx]{"x@1": route}).Configure(inbox.Config{Set: 100})
		var running sync.WaitGroup
		for _, key := range []string{"a", "b", "c", "d"} {
			var attempts []func(context.Context) (inbox.Outcome, error)
			for range 25 {
				m := &outbox.Message{ID: uuid.New(), Type: "x", Version: 1, Key: key}
				attempts = append(attempts,
					func(ctx context.Context) (inbox.Outcome, error) { return i.Handle(ctx, m) })
			}
			running.Go(func() {
				for len(attempts) > 0 {
					attempts = attempts[len(inbox.HandleRun(t.Context(), slices.Values(attempts))):]
				}
			})
			synctest.Wait()
		}
		running.Wait()
		if got := calls.Load(); got > 10 {
			t.Errorf("the handler was called %d times for four keys", got)
		}
	})
}

func TestSetWhoseHalvesFailSlowlyGivesUpOtherKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		handle := func(_ context.Context, all []inbox.Delivered[string]) error {
			for _, d := range all {
				if d.Event == "locked" {
					time.Sleep(3 * time.Second)
					return errors.New("lock timeout")
				}
			}
			return nil
		}
		route := func(ctx context.Context, _ *memTx, m *outbox.Message) error {
			return inbox.JoinSet(ctx, m, m.Key, handle)
		}
		i := inbox.New("books", inbox.Store[*memTx](newMemStore()),
			map[string]inbox.Route[*memTx]{"x@1": route}).Configure(inbox.Config{Set: 500})
		var running sync.WaitGroup
		var applied atomic.Int64
		for n := range 500 {
			m := &outbox.Message{ID: uuid.New(), Type: "x", Version: 1, Key: fmt.Sprint(n)}
			if n == 250 {
				m.Key = "locked"
			}
			running.Go(func() {
				if _, err := i.Handle(t.Context(), m); err == nil {
					applied.Add(1)
				}
			})
			synctest.Wait()
		}
		time.Sleep(10 * time.Second)
		if got := applied.Load(); got != 499 {
			t.Errorf("%d events of other keys were applied, want 499", got)
		}
		running.Wait()
	})
}

func TestMessageIsNotParkedForTheTimeThatItLostInABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		route := func(ctx context.Context, _ *memTx, m *outbox.Message) error {
			work := time.Millisecond
			if m.Key == "slow" {
				work = 6 * time.Second
			}
			select {
			case <-time.After(work):
			case <-ctx.Done():
			}
			return ctx.Err()
		}
		i := inbox.New("books", inbox.Store[*memTx](newMemStore()),
			map[string]inbox.Route[*memTx]{"x@1": route}).
			Configure(inbox.Config{Batch: 10, MaxAttempts: 1})
		ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
		defer cancel()
		var running sync.WaitGroup
		for _, key := range []string{"a", "b", "c", "slow"} { // the last two share a batch
			running.Go(func() {
				m := &outbox.Message{ID: uuid.New(), Type: "x", Version: 1, Key: key}
				outcome, err := i.Handle(ctx, m)
				var failed *inbox.HandlerError
				mayWait := errors.As(err, &failed) && failed.Called
				if key == "slow" && (outcome != inbox.OutcomeFailed || !mayWait) {
					t.Errorf("got %v, %v; want a failure that lets the message wait", outcome, err)
				}
			})
			synctest.Wait()
		}
		running.Wait()
	})
}
