package outbox_test

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// slowChecks is a store whose reads return a status, so that a relay calls Check only when it has
// no room to read. Check then takes longer than the events in flight. It is also their publisher.
type slowChecks struct{ *memstore.Store }

func (s slowChecks) Parts() storage.Parts { return storetest.Replace(s.Store, s) }

func (s slowChecks) Read(
	ctx context.Context, p eventstore.ReadParams,
) (eventstore.ReadResult, error) {
	read, err := s.Store.Read(ctx, p)
	if err == nil && p.Status != nil {
		read.Status = &eventstore.Status{}
		read.Status.Check, err = s.Store.Check(ctx, p.Status.Check)
	}
	return read, err
}

func (s slowChecks) Check(
	ctx context.Context, p eventstore.CheckParams,
) (eventstore.CheckResult, error) {
	time.Sleep(5 * time.Second)
	return s.Store.Check(ctx, p)
}

func (slowChecks) Publish(context.Context, *outbox.Message) error {
	time.Sleep(100 * time.Millisecond)
	return nil
}

func TestRunOnceReadsAgainAfterItHadNoRoom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := slowChecks{memstore.New(2)}
		events := make([]outbox.Event, 500)
		for i := range events {
			events[i] = LampSwitched{Room: strconv.Itoa(i % 7)}
		}
		tx := store.Begin()
		if _, err := tx.Enqueue(t.Context(), events); err != nil {
			t.Fatal(err)
		}
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}

		config := outbox.Config{MaxInFlight: 64, PollInterval: 10 * time.Millisecond}
		relay, err := outbox.NewRelay(store, store, config)
		if err != nil {
			t.Fatal(err)
		}
		stats, err := relay.RunOnce(t.Context())
		if err != nil || stats.Published != 500 {
			t.Errorf("got %d events and the error %v, want 500 and nil", stats.Published, err)
		}
	})
}
