package outbox_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// steadyBroker takes 10 ms for each event, and checks that each key's events count up from zero.
type steadyBroker struct {
	t         *testing.T
	mu        sync.Mutex
	published map[string]int64
}

func (b *steadyBroker) Publish(_ context.Context, m *outbox.Message) error {
	time.Sleep(10 * time.Millisecond)
	var e outboxtest.Event
	if err := json.Unmarshal(m.Payload, &e); err != nil {
		return err
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if want := b.published[m.Key]; e.N != want {
		b.t.Errorf("key %s: got event %d, want %d", m.Key, e.N, want)
	}
	b.published[m.Key] = e.N + 1
	return nil
}

func (b *steadyBroker) count(key string) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.published[key]
}

func TestBacklogOfAKeyDoesNotDelayTheOtherKeysOfItsShard(t *testing.T) {
	const backlog = 1000
	for _, busyKeys := range []int{1, 3} {
		t.Run(fmt.Sprint(busyKeys, " keys"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var events []outbox.Event
				for n := range busyKeys * backlog {
					key := fmt.Sprint("busy ", n%busyKeys)
					events = append(events, outboxtest.Event{Entity: key, N: int64(n / busyKeys)})
				}
				store := memstore.New(1)
				tx := store.Begin()
				_, err := tx.Enqueue(t.Context(), append(events, outboxtest.Event{Entity: "other"}))
				if err != nil || tx.Commit() != nil {
					t.Fatal("the events were not enqueued: ", err)
				}

				broker := &steadyBroker{t: t, published: map[string]int64{}}
				relay, err := outbox.NewRelay(store, broker,
					outbox.Config{MaxInFlight: 256, Logger: slog.New(slog.DiscardHandler)})
				if err != nil {
					t.Fatal(err)
				}
				defer servicetest.Go(t, relay.Run)()

				time.Sleep(time.Second)
				if broker.count("other") != 1 {
					t.Errorf("the other key waits behind event %d", broker.count("busy 0"))
				}
				time.Sleep(12 * time.Second)
				if got := len(store.Pending()); got != 0 {
					t.Errorf("got %d pending events, want 0", got)
				}
			})
		})
	}
}
