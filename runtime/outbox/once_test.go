package outbox_test

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// slowChecks is a store whose reads return a status, so that a relay calls Check only when it has
// no room to read. Check then takes longer than the events in flight. It is also their publisher.
type slowChecks struct{ *outboxtest.MemStore }

func (s slowChecks) Read(ctx context.Context, p storage.ReadParams) (storage.ReadResult, error) {
	read, err := s.MemStore.Read(ctx, p)
	if err == nil && p.Status != nil {
		read.Status = &storage.Status{}
		read.Status.Check, err = s.MemStore.Check(ctx, p.Status.Check)
	}
	return read, err
}

func (s slowChecks) Check(ctx context.Context, p storage.CheckParams) (storage.CheckResult, error) {
	time.Sleep(5 * time.Second)
	return s.MemStore.Check(ctx, p)
}

func (slowChecks) Publish(context.Context, *outbox.Message) error {
	time.Sleep(100 * time.Millisecond)
	return nil
}

func TestRunOnceReadsAgainAfterItHadNoRoom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := slowChecks{outboxtest.NewMemStore(2)}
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
