package storesuite

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// severed is a store that can cut its relay off: from then on no call has an effect, as if the
// relay's process had ended. The calls return that the relay is fenced off, so that it ends soon.
type severed struct {
	*storetest.Store
	cut atomic.Bool

	mu    sync.Mutex // held during a renewal, so that none comes after the last one
	relay storage.ID
}

func (s *severed) Parts() storage.Parts { return s.ReplacedBy(s) }

// sever cuts the relay off and ends its lease. Further calls have no effect.
func (s *severed) sever() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cut.Swap(true) {
		return
	}
	_, _ = s.Store.Renew(context.Background(),
		eventstore.RenewParams{Relay: s.relay, Lease: time.Microsecond})
}

var errSevered = errors.New("outboxtest: severed")

func (s *severed) Join(
	ctx context.Context, p eventstore.JoinParams,
) (eventstore.JoinResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.relay = p.Relay
	return unlessSevered(s, func() (eventstore.JoinResult, error) { return s.Store.Join(ctx, p) })
}

func (s *severed) Renew(
	ctx context.Context, p eventstore.RenewParams,
) (eventstore.RenewResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return unlessSevered(s, func() (eventstore.RenewResult, error) { return s.Store.Renew(ctx, p) })
}

func (s *severed) Take(
	ctx context.Context, p eventstore.TakeParams,
) (eventstore.TakeResult, error) {
	return unlessSevered(s, func() (eventstore.TakeResult, error) { return s.Store.Take(ctx, p) })
}

func (s *severed) Release(
	ctx context.Context, p eventstore.ReleaseParams,
) (eventstore.ReleaseResult, error) {
	return unlessSevered(s,
		func() (eventstore.ReleaseResult, error) { return s.Store.Release(ctx, p) })
}

func (s *severed) Leave(
	ctx context.Context, p eventstore.LeaveParams,
) (eventstore.LeaveResult, error) {
	return unlessSevered(s, func() (eventstore.LeaveResult, error) { return s.Store.Leave(ctx, p) })
}

func (s *severed) Settle(
	ctx context.Context, p eventstore.SettleParams,
) (eventstore.SettleResult, error) {
	if s.cut.Load() {
		return eventstore.SettleResult{}, nil
	}
	return s.Store.Settle(ctx, p)
}

func (s *severed) Read(
	ctx context.Context, p eventstore.ReadParams,
) (eventstore.ReadResult, error) {
	return unlessSevered(s, func() (eventstore.ReadResult, error) { return s.Store.Read(ctx, p) })
}

func (s *severed) Check(
	ctx context.Context, p eventstore.CheckParams,
) (eventstore.CheckResult, error) {
	if s.cut.Load() {
		return eventstore.CheckResult{}, eventstore.ErrLeaseLost
	}
	return s.Store.Check(ctx, p)
}

func unlessSevered[T any](s *severed, f func() (T, error)) (T, error) {
	if s.cut.Load() {
		var none T
		return none, errSevered
	}
	return f()
}

func testVanished(w *world) {
	first := &severed{Store: storetest.Of(w.Store)}
	recording := &outboxtest.RecordingPublisher{}
	c := config()
	// The relay that is cut off cannot drain.
	c.PublishTimeout = 200 * time.Millisecond
	dying := &outboxtest.FaultyPublisher{Next: recording,
		Decide: func(*outbox.Message) outboxtest.Fault {
			first.sever() // published, and never settled
			return outboxtest.Deliver
		}}
	w.enqueue(outboxtest.Event{Entity: "a", N: 1}, outboxtest.Event{Entity: "b", N: 1},
		outboxtest.Event{N: 1})
	w.run(first, dying, c)
	w.wait(recording, 1)
	w.run(w.Store, recording, config())
	eventually.Equal(w, "everything is settled by another", func() int { return len(w.all()) }, 0)
	w.equal("events published", w.distinct(recording), 3)
}

// distinct returns how many events were published, however often.
func (w *world) distinct(p *outboxtest.RecordingPublisher) int {
	ids := map[outbox.ID]bool{}
	for _, m := range p.Messages() {
		ids[m.ID] = true
	}
	return len(ids)
}

// testStalled has a relay publish, lose its lease and come back with its settle.
func testStalled(w *world) {
	w.enqueue(outboxtest.Event{Entity: "a", N: 1})
	at := positions(w.all())
	stalled, owned := w.join(time.Hour)
	w.equal("shards", len(owned), Shards)
	w.expire(stalled)
	heir := w.register(time.Minute)
	eventually.True(w, "the lease ends", func() bool {
		return len(w.take(heir, Shards, nil)) == Shards
	})
	n := w.settle(eventstore.SettleParams{Relay: stalled, Owned: owned, Published: at})
	w.equal("settled by the stalled relay", n, 0)
	w.equal("pending", len(w.all()), 1)
}

// testPoison has one event end every relay that publishes it.
func testPoison(w *world) {
	c := config()
	// A relay that is cut off cannot drain.
	c.PublishTimeout, c.MaxAttempts = 200*time.Millisecond, 3
	recording := &outboxtest.RecordingPublisher{}
	w.enqueue(outboxtest.Event{Entity: "poison", N: 1}, outboxtest.Event{Entity: "poison", N: 2},
		outboxtest.Event{Entity: "bystander", N: 1}, outboxtest.Event{N: 1})
	for lives := 0; len(w.deadLetters(10)) == 0; lives++ {
		if lives > 10 {
			w.Fatal("the event has ended 10 relays and is not dead")
		}
		mortal := &severed{Store: storetest.Of(w.Store)}
		dying := faultIf(recording, outboxtest.Hang, func(m *outbox.Message) bool {
			if m.Key == "poison" && number(m) == 1 {
				mortal.sever()
			}
			return mortal.cut.Load()
		})
		relay, stop := w.run(mortal, dying, c)
		eventually.True(w, "the relay dies of it, or it is dead", func() bool {
			return mortal.cut.Load() || relay.Stats().Dead > 0
		})
		stop()
		mortal.sever() // if it has not died, it may not have been able to leave in time
	}
	c.PublishTimeout = eventually.Patience
	w.run(w.Store, recording, c)
	eventually.Equal(w, "the others are published", func() int { return len(w.all()) }, 0)
	letters := w.deadLetters(10)
	w.equal("dead letters", len(letters), 1)
	w.equal("the dead", fmt.Sprint(
		letters[0].Key, " ", storedNumber(letters[0].Message), " ", letters[0].Attempts,
	), "poison 1 3")
}

func testHandOver(w *world) {
	c := config()
	// Shards are given back every third of a lease.
	c.Lease, c.PublishTimeout = 3*time.Second, time.Second
	recording := &outboxtest.RecordingPublisher{}
	first, stopFirst := w.run(w.Store, recording, c)
	eventually.Equal(w, "the first has all shards",
		func() int { return first.Stats().Shards }, Shards)
	second, _ := w.run(w.Store, recording, c)
	eventually.True(w, "each has half", func() bool {
		return first.Stats().Shards == Shards/2 && second.Stats().Shards == Shards/2
	})
	stopFirst()
	eventually.Equal(w, "the second has all", func() int { return second.Stats().Shards }, Shards)
	w.enqueue(outboxtest.Event{Entity: "a", N: 1}, outboxtest.Event{N: 2})
	eventually.Equal(w, "both are published", func() int { return w.distinct(recording) }, 2)
}

func testDrain(w *world) {
	recording := &outboxtest.RecordingPublisher{}
	g := eventually.NewGate(w.Context(), w.T)
	slow := &outboxtest.FaultyPublisher{Next: recording,
		Decide: func(*outbox.Message) outboxtest.Fault {
			g.Pass()
			return outboxtest.Deliver
		}}
	c := config()
	c.Concurrency = 1
	relay, stop := w.run(w.Store, slow, c)
	w.enqueue(outboxtest.Event{Entity: "a", N: 1}, outboxtest.Event{Entity: "a", N: 2},
		outboxtest.Event{N: 3})
	g.Await(1)
	var stopping sync.WaitGroup
	stopping.Go(stop)
	g.Open()
	stopping.Wait() // for calls that have begun, however long they take
	n := len(recording.Messages())
	w.equal("settled", relay.Stats().Published, n)
	w.equal("at least what was under way was published", n > 0, true)
	w.equal("pending", len(w.all()), 3-n)
	w.equal("free shards", len(w.take(w.register(time.Minute), Shards, nil)), Shards)
}
