package outbox_test

import (
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/eventually"
	"github.com/outboxgen/outboxgen/internal/servicetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// TestRelaysShareAtOnceWhenOneComesOrGoes has leases so long that the next heartbeat comes after a
// quarter of an hour.
func TestRelaysShareAtOnceWhenOneComesOrGoes(t *testing.T) {
	t.Parallel()
	const shards = 4
	store := outboxtest.NewMemStore(shards)
	first, leave := runUntilItHas(t, store, shards)
	second, _ := runUntilItHas(t, store, shards/2)
	untilItHas(t, first, shards/2)
	leave()
	untilItHas(t, second, shards)
}

// runUntilItHas starts a relay and waits until it owns so many shards. The returned function ends
// the relay, as does the end of the test.
func runUntilItHas(
	t *testing.T, store *outboxtest.MemStore, shards int,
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
