package sqlite_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// counting is a store that counts what the relay reads.
type counting struct {
	*storetest.Store
	rows, keys atomic.Int64
	most       atomic.Int64 // bytes of the payloads of one read
}

func (s *counting) Parts() storage.Parts { return s.ReplacedBy(s) }

func (s *counting) count(items []eventstore.Item) {
	bytes := int64(0)
	for i := range items {
		bytes += int64(len(items[i].Payload))
	}
	s.rows.Add(int64(len(items)))
	s.most.Store(max(s.most.Load(), bytes)) // one goroutine reads
}

func (s *counting) Read(
	ctx context.Context, p eventstore.ReadParams,
) (eventstore.ReadResult, error) {
	r, err := s.Store.Read(ctx, p)
	s.count(r.Items)
	return r, err
}

func (s *counting) ReadDue(
	ctx context.Context, p eventstore.ReadDueParams,
) (eventstore.ReadDueResult, error) {
	r, err := s.Store.ReadDue(ctx, p)
	s.count(r.Items)
	return r, err
}

func (s *counting) ReadKeys(
	ctx context.Context, p eventstore.ReadKeysParams,
) (eventstore.ReadKeysResult, error) {
	s.keys.Add(int64(len(p.Keys)))
	r, err := s.Store.ReadKeys(ctx, p)
	s.count(r.Items)
	return r, err
}

// TestABacklogIsReadOnce holds that the end of a backlog costs what its beginning does.
func TestABacklogIsReadOnce(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver)
		const pending = 10_000
		w.insert(pending, 480)
		store := &counting{Store: storetest.Of(w.store)}
		relay := w.run(store, publisherFunc(func(context.Context, *outbox.Message) error {
			return nil
		}), quick())
		eventually.Equal(w, "all is published",
			func() int64 { return relay.Stats().Published }, pending)
		if n := store.rows.Load(); n > pending*5/4 {
			t.Errorf("%d events were read to publish %d", n, pending)
		}
	})
}

// TestLargePayloadsAreReadInBoundedPieces has events that exceed the limit of a read each, among
// small ones.
func TestLargePayloadsAreReadInBoundedPieces(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver)
		const pending, large = 200, 1 << 20
		w.insert(pending, 480)
		w.exec(`UPDATE outbox SET payload = CAST('{"entity":"' || hex(zeroblob($1)) || '","n":' || seq
			|| '}' AS BLOB) WHERE seq % 10 = 0`, large/2)
		store := &counting{Store: storetest.Of(w.store)}
		config := quick()
		config.MaxInFlightBytes = 4 * large
		recording := &atomic.Int64{}
		relay := w.run(store, publisherFunc(func(_ context.Context, m *outbox.Message) error {
			recording.Add(int64(len(m.Payload)))
			return nil
		}), config)
		eventually.Equal(w, "all is published",
			func() int64 { return relay.Stats().Published }, pending)
		if n := recording.Load(); n < pending/10*large {
			t.Errorf("%d bytes were published, want %d at least", n, pending/10*large)
		}
		if most := store.most.Load(); most > 4*large {
			t.Errorf("a read returned %d bytes", most)
		}
	})
}

// TestOtherRelaysEventsArePassedOnce holds that a relay without events does not go through those of
// other shards each time it reads.
func TestOtherRelaysEventsArePassedOnce(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver)
		w.insert(1000, 1) // one key, of shard 0
		r, err := parts.Of(w.store).Read(t.Context(), eventstore.ReadParams{
			Shards: []eventstore.ShardRead{{Shard: 5, Limit: 10}}, MaxBytes: 1000,
		})
		w.must(err)
		w.equal("events, and how far it read", r, eventstore.ReadResult{
			Ends: []eventstore.ReadEnd{{Seq: 1000}},
		})
	})
}

// TestKeysAreReadUpToTheirOwnLimits has one key hide another one behind more events than both
// limits allow.
func TestKeysAreReadUpToTheirOwnLimits(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver)
		for n := range 50 {
			w.enqueue(thing("long", n))
		}
		w.enqueue(thing("short", 0), thing("short", 1), thing("short", 2))
		shard := func(key string) int32 {
			return query[int32](w, `SELECT shard FROM outbox WHERE key = $1 LIMIT 1`, key)
		}
		r, err := parts.Of(w.store).ReadKeys(t.Context(),
			eventstore.ReadKeysParams{Keys: []eventstore.KeyRead{
				{Shard: shard("short"), Key: "short", From: 1, To: 52, Limit: 5},
				{Shard: shard("long"), Key: "long", From: 11, To: 52, Limit: 2},
			}})
		w.must(err)
		var seqs []int64
		for _, item := range r.Items {
			seqs = append(seqs, item.Seq)
		}
		w.equal("seqs", seqs, []int64{51, 52, 11, 12})
	})
}

// TestTheBacklogIsCounted checks the figures of pending events and dead letters.
func TestTheBacklogIsCounted(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver)
		w.equal("nothing", w.countBacklog(10), storage.CountBacklogResult{})
		w.insert(7, 2)
		w.exec(`UPDATE outbox SET created_at = created_at - 3 * 3600000000, available_at = 1
			WHERE seq = 7`)
		w.exec(`INSERT INTO outbox_dead SELECT id, shard, seq, type, version, 'others', key, payload,
			content_type, headers, causation_id, attempts, '', created_at, created_at, 0, policy, ''
			FROM outbox WHERE seq < 4`)
		b := w.countBacklog(10)
		w.equal("hours", b.Oldest.Truncate(time.Hour), 3*time.Hour)
		for i := range b.Topics {
			b.Topics[i].Oldest = 0
		}
		w.equal("figures", b, storage.CountBacklogResult{
			Pending: 7, Oldest: b.Oldest, DeadLetters: 3, Topics: []storage.TopicBacklog{
				{Topic: "things", Pending: 7, Retrying: 1}, {Topic: "others", DeadLetters: 3},
			},
		})
		w.equal("up to a limit", w.countBacklog(2).Pending+w.countBacklog(2).DeadLetters, 4)
	})
}

func (w *world) countBacklog(limit int) storage.CountBacklogResult {
	w.Helper()
	b, err := w.store.CountBacklog(w.Context(), storage.CountBacklogParams{Limit: limit})
	w.must(err)
	return b
}
