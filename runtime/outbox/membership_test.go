package outbox_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// TestRelaysShareAtOnceWhenOneComesOrGoes has leases so long that the next heartbeat comes after a
// quarter of an hour.
func TestRelaysShareAtOnceWhenOneComesOrGoes(t *testing.T) {
	t.Parallel()
	const shards = 4
	store := memstore.New(shards)
	first, leave := runUntilItHas(t, store, shards)
	second, _ := runUntilItHas(t, store, shards/2)
	untilItHas(t, first, shards/2)
	leave()
	untilItHas(t, second, shards)
}

// runUntilItHas starts a relay and waits until it owns so many shards. The returned function ends
// the relay, as does the end of the test.
func runUntilItHas(
	t *testing.T, store *memstore.Store, shards int,
) (relay *outbox.Relay, leave func()) {
	t.Helper()
	relay, err := outbox.NewRelay(store, &outboxtest.RecordingPublisher{}, outbox.Config{
		Lease: 45 * time.Minute, PollInterval: 10 * time.Millisecond,
	})
	if err != nil {
		t.Fatal(err)
	}
	leave = servicetest.Go(t, relay.Run)
	untilItHas(t, relay, shards)
	return relay, leave
}

func untilItHas(t *testing.T, relay *outbox.Relay, shards int) {
	t.Helper()
	eventually.Equal(t, "the relay's shards", func() int { return relay.Stats().Shards }, shards)
}

// losesTake loses the reply to one Take, during which another relay joins.
type losesTake struct {
	*memstore.Store
	joins chan storage.ID
}

func (s losesTake) Parts() storage.Parts { return storetest.Replace(s.Store, s) }

func (s losesTake) Take(
	ctx context.Context, p eventstore.TakeParams,
) (eventstore.TakeResult, error) {
	taken, err := s.Store.Take(ctx, p)
	select {
	case relay := <-s.joins:
		_, err := s.Join(ctx, eventstore.JoinParams{Relay: relay, Lease: time.Hour})
		return eventstore.TakeResult{}, errors.Join(err, errors.New("the reply was lost"))
	default:
		return taken, err
	}
}

func TestShardsWhoseTakeLostItsReplyAreGivenBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := losesTake{memstore.New(4), make(chan storage.ID, 1)}
		leaving, joining := storage.ID{1}, storage.ID{2}
		_, err := store.Join(t.Context(), eventstore.JoinParams{Relay: leaving, Lease: time.Hour})
		relay, invalid := outbox.NewRelay(store, &outboxtest.RecordingPublisher{}, outbox.Config{})
		if err != nil || invalid != nil {
			t.Fatal(err, invalid)
		}
		defer servicetest.Go(t, relay.Run)()
		synctest.Wait()
		store.joins <- joining
		if _, err := store.Leave(t.Context(), eventstore.LeaveParams{Relay: leaving}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // simulated
		free, err := store.Store.Take(t.Context(), eventstore.TakeParams{Relay: joining, Max: 4})
		if kept := relay.Stats().Shards; err != nil || kept != 2 || len(free.Owned) != 2 {
			t.Errorf("%d shards are read and %d are free (%v), want 2 and 2",
				kept, len(free.Owned), err)
		}
	})
}

// joinsLate is a database that finishes a Join although its caller has stopped waiting.
type joinsLate struct{ *memstore.Store }

func (s joinsLate) Parts() storage.Parts { return storetest.Replace(s.Store, s) }

func (s joinsLate) Join(
	ctx context.Context, p eventstore.JoinParams,
) (eventstore.JoinResult, error) {
	done := make(chan struct{})
	time.AfterFunc(20*time.Millisecond, func() {
		defer close(done)
		_, _ = s.Store.Join(context.WithoutCancel(ctx), p)
	})
	select {
	case <-done:
		return eventstore.JoinResult{}, nil
	case <-ctx.Done():
		return eventstore.JoinResult{}, ctx.Err()
	}
}

// A relay that stayed registered would count towards the fair share, so that no other relay would
// take its part of the shards until its lease expired.
func TestRelayThatIsStoppedWhileItJoinsLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, broker := memstore.New(4), &outboxtest.RecordingPublisher{}
		stopped, err := outbox.NewRelay(joinsLate{store}, broker, outbox.Config{})
		next, invalid := outbox.NewRelay(store, broker, outbox.Config{})
		if err != nil || invalid != nil {
			t.Fatal(err, invalid)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()
		if err := stopped.Run(ctx); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // simulated
		defer servicetest.Go(t, next.Run)()
		synctest.Wait()
		if got := next.Stats().Shards; got != 4 {
			t.Errorf("the only running relay has %d shards, want 4", got)
		}
	})
}
