package outbox_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// brokerState is how a lossyBroker answers.
type brokerState struct {
	isLossy, isDown bool
	checkFails      bool
	checkTakes      time.Duration
}

// lossyBroker is a publisher whose settings can change. It fails the test if it loses an event.
type lossyBroker struct {
	*refusingTopic
	stop  func()
	mu    sync.Mutex
	state brokerState
}

func startLossy(t *testing.T, state brokerState) *lossyBroker {
	return startLossyOn(t, memstore.New(16), state)
}

func startLossyOn(t *testing.T, store *memstore.Store, state brokerState) *lossyBroker {
	b := &lossyBroker{refusingTopic: &refusingTopic{t: t, store: store}, state: state}
	config := outbox.Config{MaxAttempts: 1, Logger: slog.New(slog.DiscardHandler)}
	var err error
	if b.Relay, err = outbox.NewRelay(b.store, outbox.NewRouter(nil, b), config); err != nil {
		t.Fatal(err)
	}
	stop := servicetest.Go(t, b.Run)
	b.stop = func() { stop() }
	return b
}

func (b *lossyBroker) set(state brokerState) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state = state
}

func (b *lossyBroker) get() brokerState {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.state
}

func (b *lossyBroker) CheckDurability(ctx context.Context, _ string) ([]string, error) {
	select {
	case <-time.After(b.get().checkTakes):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	switch state := b.get(); {
	case state.isDown, state.checkFails:
		return nil, errors.New("no answer")
	case state.isLossy:
		return []string{"it forgets: give it a disk"}, nil
	}
	return nil, nil
}

func (b *lossyBroker) Publish(context.Context, *outbox.Message) error {
	switch state := b.get(); {
	case state.isDown:
		return outbox.ErrUnreachable
	case state.isLossy:
		b.t.Error("an event was published to a broker that loses it")
	}
	return nil
}

func (b *lossyBroker) wantAfter(d time.Duration, published int) {
	b.t.Helper()
	time.Sleep(d)
	if s := b.Stats(); int(s.Published) != published || s.Dead != 0 {
		b.t.Errorf("got %d published and %d dead events, want %d and 0",
			s.Published, s.Dead, published)
	}
}

func TestTopicIsHeldFromTheStartUntilItsBrokerCanKeepEvents(t *testing.T) {
	for name, state := range map[string]brokerState{
		"quick check": {isLossy: true},
		"slow check":  {isLossy: true, checkTakes: 8 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := startLossy(t, state)
				b.enqueue("a", "a", "b", "c")
				b.wantAfter(10*time.Minute, 0)
				if !b.Stats().Open {
					t.Error("the topic does not count as unreachable")
				}

				b.set(brokerState{})
				b.wantAfter(time.Minute, 4)
			})
		})
	}
}

func TestTopicIsCheckedAgainAfterAnOutageOrHalfAMinute(t *testing.T) {
	for name, interrupt := range map[string]func(*lossyBroker){
		"outage": func(b *lossyBroker) {
			b.set(brokerState{isDown: true})
			b.enqueue("b")
			time.Sleep(3 * time.Second)
			b.set(brokerState{isLossy: true})
		},
		"time": func(b *lossyBroker) {
			time.Sleep(30 * time.Second)
			b.set(brokerState{isLossy: true})
			b.enqueue("b")
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := startLossy(t, brokerState{})
				b.enqueue("a")
				b.wantAfter(2*time.Second, 1)
				interrupt(b)
				b.wantAfter(5*time.Minute, 1)

				b.set(brokerState{isLossy: true, checkFails: true}) // which releases nothing
				b.wantAfter(5*time.Minute, 1)
			})
		})
	}
}

func TestCheckThatStopsWorkingDoesNotStopASafeTopic(t *testing.T) {
	for _, state := range []brokerState{{checkFails: true}, {checkTakes: time.Hour}} {
		synctest.Test(t, func(t *testing.T) {
			b := startLossy(t, brokerState{})
			b.enqueue("a")
			b.wantAfter(time.Minute, 1)

			b.set(state)
			b.enqueue("a", "a", "a", "b")
			b.wantAfter(3*time.Second, 5)
		})
	}
}

// brokenChecks are the ways in which a check gives no answer.
var brokenChecks = map[string]brokerState{
	"fails": {checkFails: true}, "hangs": {checkTakes: time.Hour},
}

func TestCheckThatHasNeverWorkedDoesNotStopATopic(t *testing.T) {
	for name, state := range brokenChecks {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := startLossy(t, state)
				b.enqueue("a", "a", "b")
				b.wantAfter(15*time.Second, 3)

				// After a few more checks, events no longer wait for one.
				for range 10 {
					b.enqueue("a")
					time.Sleep(time.Minute)
				}
				b.enqueue("a")
				b.wantAfter(900*time.Millisecond, 14)
			})
		})
	}
}

func TestHoldOutlastsARestartWhileTheCheckIsBroken(t *testing.T) {
	for name, broken := range brokenChecks {
		broken.isLossy = true
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := startLossy(t, brokerState{isLossy: true})
				b.enqueue("a")
				b.wantAfter(time.Minute, 0)
				b.set(broken)

				// The relays stop at different points of their checks.
				for i := range 20 {
					b.wantAfter(time.Duration(i)*3*time.Second, 0)
					b.stop()
					b = startLossyOn(t, b.store, broken)
				}
				b.enqueue("b", "c", "d")
				b.wantAfter(10*time.Minute, 0)

				b.set(brokerState{})
				b.wantAfter(time.Minute, 4)
			})
		})
	}
}

func TestHoldOutlastsACrashWhileTheCheckFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startLossy(t, brokerState{isLossy: true})
		b.enqueue("a")
		b.wantAfter(time.Minute, 0)
		b.stop()

		// This relay vanishes with the shards, so its successor counts an attempt in advance.
		id := uuid.New()
		join := eventstore.JoinParams{Relay: id, Lease: time.Second}
		_, joinErr := b.store.Join(t.Context(), join)
		_, takeErr := b.store.Take(t.Context(), eventstore.TakeParams{Relay: id, Max: 16})
		if err := errors.Join(joinErr, takeErr); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)

		b = startLossyOn(t, b.store, brokerState{isLossy: true, checkFails: true})
		b.wantAfter(10*time.Minute, 0)
	})
}

func TestReplicaWhoseCheckFailsAdoptsAnothersHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := startLossy(t, brokerState{isLossy: true})
		first.enqueue("a")
		first.wantAfter(time.Minute, 0)

		second := startLossyOn(t, first.store, brokerState{isLossy: true, checkFails: true})
		time.Sleep(time.Minute)
		second.enqueue(strings.Fields("b c d e f g h i j k l m n o p")...)
		second.wantAfter(5*time.Minute, 0)

		first.stop()
		second.wantAfter(5*time.Minute, 0)
	})
}
