package outbox_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// stuck is a broker that answers nothing before a publish is cancelled.
type stuck chan struct{}

func (s stuck) Publish(ctx context.Context, _ *outbox.Message) error {
	close(s) // one event is published once
	<-ctx.Done()
	return ctx.Err()
}

// TestRunWaitsNoLongerThanTheDrainTimeout has a publish under way that could take a quarter of an
// hour.
func TestRunWaitsNoLongerThanTheDrainTimeout(t *testing.T) {
	t.Parallel()
	store := memstore.New(1)
	tx := store.Begin()
	if _, err := tx.Enqueue(t.Context(), []outbox.Event{LampSwitched{Room: "hall"}}); err != nil {
		t.Fatal(err)
	}
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	broker := make(stuck)
	relay, err := outbox.NewRelay(store, broker, outbox.Config{
		Lease: time.Hour, PublishTimeout: 15 * time.Minute, DrainTimeout: time.Millisecond,
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- relay.Run(ctx) }()
	<-broker
	cancel()
	if err := <-ended; err == nil || !strings.Contains(err.Error(), "not drained in time") {
		t.Errorf("Run: got %v, want an error that says what happened", err)
	}
	if n := len(store.Pending()); n != 1 {
		t.Errorf("%d events are pending, want the one that was under way", n)
	}
}

// crashing is a store that forgets the relay after begun has been closed, just when the relay is
// told to end.
type crashing struct {
	*memstore.Store
	begun <-chan struct{}
	end   context.CancelFunc
}

func (s crashing) Parts() storage.Parts { return storetest.Replace(s.Store, s) }

func (s crashing) Check(
	ctx context.Context, p eventstore.CheckParams,
) (eventstore.CheckResult, error) {
	select {
	case <-s.begun:
		s.end()
		return eventstore.CheckResult{}, eventstore.ErrLeaseLost
	default:
		return s.Store.Check(ctx, p)
	}
}

// TestALeaseLostAtTheEnd has the database crash while the relay ends. That is an error only if
// something was not settled.
func TestALeaseLostAtTheEnd(t *testing.T) {
	t.Parallel()
	for name, events := range map[string][]outbox.Event{
		"idle": nil, "publishing": {LampSwitched{Room: "hall"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			broker := make(stuck)
			store := crashing{Store: memstore.New(1), begun: broker, end: cancel}
			tx := store.Begin()
			if _, err := tx.Enqueue(ctx, events); err != nil {
				t.Fatal(err)
			}
			if err := tx.Commit(); err != nil {
				t.Fatal(err)
			}
			if len(events) == 0 {
				close(broker)
			}
			relay, err := outbox.NewRelay(store, broker,
				outbox.Config{Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			err = relay.Run(ctx)
			if want := len(events) > 0; errors.Is(err, eventstore.ErrLeaseLost) != want {
				t.Errorf("Run: got %v, want an error: %t", err, want)
			}
			if n := relay.Stats().LeasesLost; n != 1 {
				t.Errorf("%d leases were lost, want 1", n)
			}
		})
	}
}
