package inbox_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// pooledStore shares a few connections, as the adapters of database servers do.
type pooledStore struct {
	inbox.Store[*memTx]
	slots *handlertx.Slots
}

func (s pooledStore) Parts() storage.Parts {
	p := *parts.Of(s.Store)
	p.Slots = s.slots
	return &p
}

func (s pooledStore) InTx(
	ctx context.Context, p inboxstore.InTxParams[*memTx],
) (inboxstore.InTxResult, error) {
	owner := handlertx.SlotOwner(p.Options)
	if err := s.slots.Take(ctx, owner); err != nil {
		return inboxstore.InTxResult{}, err
	}
	defer s.slots.Release(owner)
	return s.Store.InTx(ctx, p)
}

const shortTimeout = 4500 * time.Millisecond

// sender delivers events to a consumer with two connections, as the local transport would. An
// event's key is the time that its handler takes.
type sender struct {
	*testing.T
	inbox             *inbox.Inbox[*memTx]
	slots             *handlertx.Slots
	isRepaired        atomic.Bool
	applied, timedOut atomic.Int64
	charged           sync.Map // the ids of the events that were charged an attempt
}

func withSender(t *testing.T, config inbox.Config, test func(*sender)) {
	synctest.Test(t, func(t *testing.T) {
		s := &sender{T: t, slots: handlertx.NewSlots(func() int { return 2 })}
		handle := func(ctx context.Context, all []inbox.Delivered[string]) error {
			for _, d := range all {
				work, _ := time.ParseDuration(d.Event)
				if s.isRepaired.Load() {
					work = 200 * time.Millisecond
				}
				if !passTime(ctx, work) {
					s.timedOut.Add(1)
					return ctx.Err()
				}
			}
			return nil
		}
		route := func(ctx context.Context, _ *memTx, m *outbox.Message) error {
			return inbox.JoinSet(ctx, m, m.Key, handle)
		}
		s.inbox = inbox.New("books", inbox.Store[*memTx](pooledStore{newMemStore(), s.slots}),
			map[string]inbox.Route[*memTx]{"x@1": route}).Configure(config)
		test(s)
	})
}

func passTime(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

func taking(d time.Duration) *outbox.Message {
	return &outbox.Message{ID: uuid.New(), Type: "x", Version: 1, Key: d.String()}
}

// deliver offers m again after each turn, as a relay does.
func (s *sender) deliver(m *outbox.Message) error {
	err := s.offer(m)
	for turn := new(relayed.Turn); errors.As(err, &turn) && s.Context().Err() == nil; {
		release := turn.Await(s.Context())
		err = s.offer(m)
		release()
	}
	return err
}

func (s *sender) offer(m *outbox.Message) error {
	ctx, cancel := context.WithTimeout(delivery.WithShared(s.Context()), shortTimeout)
	defer cancel()
	_, err := s.inbox.Handle(ctx, m)
	return err
}

// repeat delivers n events in the background, until they are applied or the test ends.
func (s *sender) repeat(n int, work time.Duration) {
	for offset := range time.Duration(n) {
		m := taking(work)
		go func() {
			for delay := offset; passTime(s.Context(), delay); {
				err := s.deliver(m)
				delay = time.Second + offset*13*time.Millisecond
				var failed *inbox.HandlerError
				switch {
				case !errors.As(err, &failed):
					s.applied.Add(1)
					return
				case failed.Called:
					s.charged.Store(m.ID, true)
					delay = 5 * time.Minute
				case errors.Is(err, delivery.ErrDelayed), errors.Is(err, inbox.ErrInFlight):
				case s.Context().Err() == nil:
					s.Errorf("a wait for other handlers looks like an outage: %v", err)
					return
				}
			}
		}()
	}
}

func TestEventsThatTimedOutLeaveAConnectionToOthers(t *testing.T) {
	for n, config := range []inbox.Config{
		{}, {CancelSlowAfter: time.Second}, {CancelSlowAfter: 5 * time.Second},
		{Batch: 10}, {Set: 10},
	} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			withSender(t, config, func(s *sender) {
				const keys = 40
				s.repeat(keys, time.Hour)
				time.Sleep(keys * shortTimeout)
				for range 400 {
					s.repeat(1, 500*time.Millisecond)
					time.Sleep(600 * time.Millisecond)
					if s.applied.Swap(0) != 1 {
						s.Fatal("a healthy event had to wait for a connection")
					}
				}
				charged := 0
				for range s.charged.Range {
					charged++
				}
				if charged != keys {
					s.Errorf("%d of %d hanging events were charged an attempt", charged, keys)
				}
				s.isRepaired.Store(true)
				time.Sleep(6 * time.Minute)
				if got := s.applied.Load(); got != keys {
					s.Errorf("%d of %d events were applied after the repair", got, keys)
				}
			})
		})
	}
}

func TestLongQueueDoesNotMakeHealthyHandlersTimeOut(t *testing.T) {
	for _, work := range []time.Duration{500 * time.Millisecond, 3 * time.Second} {
		withSender(t, inbox.Config{}, func(s *sender) {
			const keys = 64
			s.repeat(keys, work)
			time.Sleep(keys * work * 3 / 4)
			if applied, lost := s.applied.Load(), s.timedOut.Load(); applied != keys || lost > 0 {
				s.Errorf("%v: %d of %d were applied, and %d timed out", work, applied, keys, lost)
			}
		})
	}
}

func TestDeliveryWaitsUntilItsDeadlineWhileNoHandlerRuns(t *testing.T) {
	withSender(t, inbox.Config{}, func(s *sender) {
		for s.slots.TryTake("") {
		}
		err := s.deliver(taking(0))
		if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, delivery.ErrDelayed) {
			s.Errorf("got %v, want a plain timeout", err)
		}
		time.AfterFunc(shortTimeout-time.Millisecond, func() { s.slots.Release("") })
		if err := s.deliver(taking(0)); err != nil {
			s.Error(err)
		}
	})
}

func TestDeliveriesDoNotGiveWayToClaimsThatHang(t *testing.T) {
	withSender(t, inbox.Config{}, func(s *sender) {
		route := func(context.Context, *memTx, *outbox.Message) error { return nil }
		var locked inbox.Store[*memTx] = pooledStore{lockedStore{newMemStore()}, s.slots}
		s.inbox = inbox.New("books", locked, map[string]inbox.Route[*memTx]{"x@1": route})
		var running sync.WaitGroup
		for range 5 {
			running.Go(func() {
				if err := s.deliver(taking(0)); err == nil || delivery.GaveWay(err) {
					s.Errorf("got %v, want a plain timeout", err)
				}
			})
		}
		running.Wait()
	})
}

func TestEventThatTimedOutIsRetriedOnTheLastConnection(t *testing.T) {
	withSender(t, inbox.Config{}, func(s *sender) {
		s.slots.TryTake("another consumer")
		m := taking(time.Hour)
		if err := s.deliver(m); !errors.Is(err, context.DeadlineExceeded) {
			s.Fatalf("got %v, want a timeout", err)
		}
		s.isRepaired.Store(true)
		if err := s.deliver(m); err != nil {
			s.Error(err)
		}
	})
}
