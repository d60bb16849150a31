//go:build servers

package relay_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// tally is a pgx tracer that counts statements by name, and round trips.
type tally struct {
	trips atomic.Int64
	mu    sync.Mutex
	named map[string]int
}

func (s *tally) trace(c *pgxpool.Config) { c.ConnConfig.Tracer = s }

func (s *tally) add(sql string) {
	name, _, _ := strings.Cut(strings.TrimPrefix(sql, "-- name: "), " ")
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.named == nil {
		s.named = map[string]int{}
	}
	s.named[name]++
}

func (s *tally) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trips.Store(0)
	clear(s.named)
}

// total counts the statements whose names start with one of prefixes, or all of them.
func (s *tally) total(prefixes ...string) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if prefixes == nil {
		prefixes = []string{""}
	}
	for name, count := range s.named {
		for _, prefix := range prefixes {
			if strings.HasPrefix(name, prefix) {
				n += count
			}
		}
	}
	return n
}

func (s *tally) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return fmt.Sprint(s.named)
}

func (s *tally) TraceQueryStart(
	ctx context.Context, _ *pgx.Conn, d pgx.TraceQueryStartData,
) context.Context {
	s.trips.Add(1)
	s.add(d.SQL)
	return ctx
}

func (s *tally) TraceBatchStart(
	ctx context.Context, _ *pgx.Conn, d pgx.TraceBatchStartData,
) context.Context {
	s.trips.Add(1)
	for _, q := range d.Batch.QueuedQueries {
		s.add(q.SQL)
	}
	return ctx
}

func (*tally) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData)     {}
func (*tally) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}
func (*tally) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData)     {}

// countedRelays starts relays with a store each, and sets w.store to the first. It returns once
// they listen and have shared the shards.
func (w *world) countedRelays(n int, p outbox.Publisher, c outbox.Config) *tally {
	sent := new(tally)
	relays := make([]*outbox.Relay, n)
	for i := n - 1; i >= 0; i-- {
		w.store = events.NewStore(connect(w.T, w.url, sent.trace,
			func(c *pgxpool.Config) { c.MaxConns = 2 }))
		relays[i], _ = w.run(w.store, p, c)
	}
	eventually.True(w, "the relays listen and share the shards", func() bool {
		owned := 0
		for _, r := range relays {
			s := r.Stats()
			if owned += s.Shards; !s.Listening || s.Shards > (shards+n-1)/n {
				return false
			}
		}
		return owned == shards
	})
	return sent
}

func TestTenEventsASecondCostFewStatements(t *testing.T) {
	t.Parallel()
	const n, gap = 30, 100 * time.Millisecond
	for relays, limit := range map[int]float64{1: 6, 10: 12} {
		t.Run(fmt.Sprint(relays, " relays"), func(t *testing.T) {
			t.Parallel()
			w, recording := newWorld(t), &outboxtest.RecordingPublisher{}
			sent := w.countedRelays(relays, recording,
				outbox.Config{Lease: 2 * eventually.Patience, Logger: silent()})
			produce := func(from, to int) {
				for i := from; i < to; i++ {
					next := time.After(gap)
					w.must(w.store.Transact(t.Context(), func(tx pgx.Tx) error {
						_, err := w.store.Enqueue(t.Context(), tx, thing(fmt.Sprint("key ", i), i))
						return err
					}))
					w.published(recording, i+1)
					<-next
				}
			}
			produce(0, n) // while the polls of new relays slow down
			// A stall lets a poll find an event before its wake-up, which causes more polls.
			var late float64 // in seconds
			for round := 1; ; round++ {
				sent.reset()
				began := time.Now()
				produce(round*n, (round+1)*n)
				got := float64(sent.total() - 3*n) // without BEGIN, INSERT and COMMIT
				late = (time.Since(began) - n*gap).Seconds()
				t.Logf("%.1f statements per event, %.1f s late: %v", got/n, late, sent)
				if got <= limit*n+10*late*float64(relays) {
					break
				}
				if round == 10 {
					t.Fatalf("no round cost at most %v statements per event", limit)
				}
			}
			w.equal("statements that the status replaces",
				sent.total("MarkSequence", "TakeSnapshot", "ReadDue"), 0)
			if relays == 1 {
				w.equal("notifications", sent.total("SendWakeup"), 0)
				// Only a read that stalls is followed by a check.
				checks := float64(sent.total("CheckRelay"))
				w.equal("few checks", checks <= n/2+10*late, true)
			}
		})
	}
}

// TestWakeUpsReachTheOwnerOfEachShard has no polling, in the caller's transaction and in Transact.
func TestWakeUpsReachTheOwnerOfEachShard(t *testing.T) {
	t.Parallel()
	w, recording := newWorld(t), &outboxtest.RecordingPublisher{}
	c := quick()
	c.PollInterval = 10 * eventually.Patience
	sent := w.countedRelays(1, recording, c)
	w.store = events.NewStore(w.pool)
	go outbox.ForwardWakeups(t.Context(), w.store)
	var ready atomic.Bool
	var rings atomic.Int64 // of a listener of an earlier release
	go func() {
		for t.Context().Err() == nil {
			_, _ = parts.Of(w.store).Listen(t.Context(), eventstore.ListenParams{
				Ready: func() { ready.Store(true) }, Ring: func() { rings.Add(1) },
			})
		}
	}()
	eventually.True(w, "the earlier release listens", ready.Load)
	rung := func() { eventually.True(w, "it is woken", func() bool { return rings.Swap(0) > 0 }) }
	for i := range 4 {
		tx := w.begin()
		reads := sent.total("ReadShards")
		w.add(tx, 2*i)
		rung()
		eventually.True(w, "the relay looks for the event",
			func() bool { return sent.total("ReadShards") > reads })
		w.must(tx.Commit(t.Context()))
		w.published(recording, 2*i+1)
		w.must(w.store.Transact(t.Context(),
			func(tx pgx.Tx) error { w.add(tx, 2*i+1); return nil }))
		rung()
		w.published(recording, 2*i+2)
	}
}

func TestStatusOfAReadRevealsALostDatabase(t *testing.T) {
	t.Parallel()
	for name, loss := range map[string]string{
		"registration": `DELETE FROM outbox_relay`,
		"table":        `TRUNCATE outbox`,
		"sequence":     `SELECT setval('outbox_seq', 1)`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, recording, sent := newWorld(t), &outboxtest.RecordingPublisher{}, new(tally)
			relay, _ := w.run(events.NewStore(connect(t, w.url, sent.trace)), recording, quick())
			w.enqueue(thing("a", 1), thing("a", 2), thing("a", 3))
			eventually.Equal(w, "published", func() int64 { return relay.Stats().Published }, 3)
			sent.reset()
			eventually.True(w, "statuses",
				func() bool { return sent.total("ReadShardsWithStatus") > 2 })
			w.equal("separate checks", sent.total("CheckRelay"), 0)
			w.exec(loss)
			eventually.Equal(w, "lost leases", func() int64 { return relay.Stats().LeasesLost }, 1)
			w.enqueue(thing("a", 4))
			w.published(recording, 4)
		})
	}
}

func TestEventsArePublishedWhileTheStatusFails(t *testing.T) {
	t.Parallel()
	w, recording := newWorld(t), &outboxtest.RecordingPublisher{}
	w.countedRelays(1, recording, quick())
	w.exec(`ALTER TABLE outbox_delayed RENAME TO unavailable`)
	for n := range 3 {
		w.enqueue(thing("a", n))
		w.published(recording, n+1)
	}
}
