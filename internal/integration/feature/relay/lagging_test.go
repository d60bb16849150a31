//go:build servers

package relay_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// switchingStore changes to another server between a relay's check and its read. It waits for a
// read that has no status, and that begins after a seq in every shard.
type switchingStore struct {
	*storetest.Store
	after      int64
	switchOver func()
	isDone     atomic.Bool
}

func (s *switchingStore) Parts() storage.Parts { return s.ReplacedBy(s) }

func (s *switchingStore) Read(
	ctx context.Context, p eventstore.ReadParams,
) (eventstore.ReadResult, error) {
	isDue := p.Status == nil && len(p.Shards) == shards
	for _, shard := range p.Shards {
		isDue = isDue && shard.After >= s.after
	}
	if isDue && !s.isDone.Swap(true) {
		s.switchOver()
	}
	return s.Store.Read(ctx, p)
}

// TestKeyKeepsItsOrderWhenAReadReachesAPromotedStandby promotes a standby that lacks some events,
// and so gives their seqs to others. The relay's position is then in the middle of a key.
func TestKeyKeepsItsOrderWhenAReadReachesAPromotedStandby(t *testing.T) {
	t.Parallel()
	former := postgresenv.StartPrivate(t, postgresenv.Config{})
	db, err := former.CreateDatabase(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	w := worldAt(t, db.URL)
	standby, err := former.StartStandby(t.Context(), false)
	w.must(err)
	t.Cleanup(func() { _ = standby.Stop() })
	w.pool.Reset() // StartStandby has restarted the server

	promoted := &world{T: t, url: standby.URLOf(db), pool: connect(t, standby.URLOf(db))}
	promoted.store = events.NewStore(promoted.pool)
	promoted.exec(`SELECT pg_promote()`)
	const lost, later = 5, 10
	for n := range later {
		promoted.enqueue(thing("later", n))
	}
	for n := range lost {
		w.enqueue(thing("lost", n))
	}

	way := w.gateway(db.URL)
	pool := connect(t, way.url)
	store := &switchingStore{Store: storetest.Of(events.NewStore(pool)), after: lost,
		switchOver: func() {
			way.lead(w, promoted.url)
			pool.Reset() // so that the read connects to the standby at once, and sees no error
		}}
	config := quick()
	config.PollInterval = 0 // with the default, not every read has a status
	recording := new(outboxtest.RecordingPublisher)
	w.run(store, recording, config)
	eventually.True(w, "the relay has changed to the standby", func() bool {
		parts.Of(store).Doorbell.RingAll()
		return store.isDone.Load()
	})

	eventually.Equal(promoted, "pending events", promoted.pending, 0)
	w.orderedFirst(w.published(recording, later))
}
