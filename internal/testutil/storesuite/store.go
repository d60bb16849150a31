// Package storesuite has the test suites that the store of every engine and driver must pass.
package storesuite

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/tier"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Tx is a business transaction of the store under test.
type Tx interface {
	Enqueue(ctx context.Context, events []outbox.Event, opts ...outbox.EnqueueOption) ([]outbox.ID,
		error)
	Commit(ctx context.Context) error
	Rollback(ctx context.Context) error
}

// Store is the interface of a generated store.
type Store interface {
	storage.Operator
}

// Harness holds the store under test, with a dedicated, empty outbox of 16 shards.
type Harness struct {
	Store Store
	Begin func(ctx context.Context) (Tx, error)
}

// Shards is the number of shards that a Harness must have.
const Shards = 16

// TestStore tests an implementation of storage.Store and eventstore.Operator, alone and with relays
// that publish singly and in batches. It calls open for each subtest, which may register clean-ups
// with t.
func TestStore(t *testing.T, open func(t *testing.T) Harness) {
	runStoreTests(t, open, storeTests, relayTests)
}

// TestStoreOverlap tests a store with overlapping write transactions. It does not apply to
// single-writer databases.
func TestStoreOverlap(t *testing.T, open func(t *testing.T) Harness) {
	runStoreTests(t, open, storeOverlapTests, relayOverlapTests)
}

type storeTest = func(*world)

func runStoreTests(
	t *testing.T, open func(t *testing.T) Harness, storeTests, relayTests map[string]storeTest,
) {
	run := func(name string, test storeTest, inBatches bool) {
		tier.Run(t, name, func(t *testing.T) {
			t.Parallel()
			h := open(t)
			test(&world{checker: checker{t}, Harness: h, outbox: h.Store, inBatches: inBatches})
		})
	}
	for name, test := range storeTests {
		run(name, test, false)
	}
	if !tier.Servers() { // relays wait for real leases and timeouts
		return
	}
	for name, test := range relayTests {
		run(name, test, false)
		run(name+", in batches", test, true)
	}
}

// checker is a test with a check that several suites use.
type checker struct{ *testing.T }

// must ends the test if err is not nil.
func (c checker) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// world has one test's store, with helpers that fail the test.
type world struct {
	checker
	Harness
	outbox    storage.Store // Harness.Store, or that beside an inbox
	inBatches bool          // the relays' publishers take batches
}

func (w *world) begin() Tx {
	w.Helper()
	tx, err := w.Begin(w.Context())
	w.must(err)
	return tx
}

// enqueue commits events in one transaction.
func (w *world) enqueue(events ...outbox.Event) []outbox.ID {
	w.Helper()
	tx := w.begin()
	ids, err := tx.Enqueue(w.Context(), events)
	w.must(err)
	w.must(tx.Commit(w.Context()))
	return ids
}

// enqueueMany commits n events in one transaction. It calls event with the numbers from 0 to n-1.
func (w *world) enqueueMany(n int, event func(i int) outbox.Event) {
	w.Helper()
	events := make([]outbox.Event, n)
	for i := range events {
		events[i] = event(i)
	}
	w.enqueue(events...)
}

// enqueueIn adds an event to an open transaction.
func (w *world) enqueueIn(tx Tx, e outbox.Event, opts ...outbox.EnqueueOption) outbox.ID {
	w.Helper()
	ids, err := tx.Enqueue(w.Context(), []outbox.Event{e}, opts...)
	w.must(err)
	return ids[0]
}

// join registers a relay that owns all free shards.
func (w *world) join(lease time.Duration) (storage.ID, []eventstore.Ownership) {
	w.Helper()
	relay := w.register(lease)
	return relay, w.take(relay, Shards, nil)
}

func (w *world) register(lease time.Duration) storage.ID {
	w.Helper()
	relay := uuid.New()
	_, err := parts.Of(w.outbox).Join(w.Context(),
		eventstore.JoinParams{Relay: relay, Lease: lease})
	w.must(err)
	return relay
}

func (w *world) take(relay storage.ID, n int, held []eventstore.Ownership) []eventstore.Ownership {
	w.Helper()
	taken, err := parts.Of(w.outbox).Take(w.Context(),
		eventstore.TakeParams{Relay: relay, Max: n, Held: held})
	w.must(err)
	return taken.Owned
}

// settle returns how many events were changed.
func (w *world) settle(p eventstore.SettleParams) int {
	w.Helper()
	changed, err := parts.Of(w.outbox).Settle(w.Context(), p)
	w.must(err)
	return changed.Total()
}

func (w *world) deadLetters(limit int) []storage.DeadLetter {
	w.Helper()
	list, err := w.Store.ListDeadLetters(w.Context(), storage.ListDeadLettersParams{Limit: limit})
	w.must(err)
	return list.DeadLetters
}

func (w *world) replay(ids ...storage.ID) int {
	w.Helper()
	done, err := w.Store.ReplayDeadLetters(w.Context(), storage.ReplayDeadLettersParams{IDs: ids})
	w.must(err)
	return done.Replayed
}

// all reads all events, as a relay does that has just joined.
func (w *world) all() []eventstore.Item {
	w.Helper()
	return w.read(nil)
}

// read returns the events that are not known, all with their payloads.
func (w *world) read(known []int64) []eventstore.Item {
	w.Helper()
	p := eventstore.ReadParams{Known: known, MaxBytes: 1 << 30}
	for i := range Shards {
		p.Shards = append(p.Shards, eventstore.ShardRead{Shard: int32(i), Limit: 100_000})
	}
	result, err := parts.Of(w.outbox).Read(w.Context(), p)
	w.must(err)
	return w.withPayloads(result.Items)
}

func (w *world) due() []eventstore.Item {
	w.Helper()
	var p eventstore.ReadDueParams
	for i := range Shards {
		p.Shards = append(p.Shards,
			eventstore.ShardRead{Shard: int32(i), After: 1 << 60, Limit: 100})
	}
	result, err := parts.Of(w.outbox).ReadDue(w.Context(), p)
	w.must(err)
	return w.withPayloads(result.Items)
}

// withPayloads adds the payloads that a read has left out.
func (w *world) withPayloads(items []eventstore.Item) []eventstore.Item {
	w.Helper()
	for n, i := range items {
		if i.Omitted > 0 {
			p := eventstore.ReadPayloadsParams{At: []storage.Position{i.Position}}
			loaded, err := parts.Of(w.outbox).ReadPayloads(w.Context(), p)
			w.must(err)
			items[n].Payload, items[n].Omitted = loaded.Payloads[i.Position], 0
		}
	}
	return items
}

func (w *world) equal(what string, got, want any) {
	w.Helper()
	if g, x := fmt.Sprint(got), fmt.Sprint(want); g != x {
		w.Fatalf("%s: got %s, want %s", what, g, x)
	}
}

// expire ends a relay's lease at once, as if the relay had sent no heartbeat. It changes the
// database and not the relay's clock, so that no test has to be faster than a lease.
func (w *world) expire(relay storage.ID) {
	w.Helper()
	_, err := parts.Of(w.outbox).Renew(w.Context(),
		eventstore.RenewParams{Relay: relay, Lease: time.Microsecond})
	w.must(err)
}

func positions(items []eventstore.Item) []storage.Position {
	out := make([]storage.Position, len(items))
	for i := range items {
		out[i] = items[i].Position
	}
	return out
}

// storeTests check a store method by method.
var storeTests = map[string]storeTest{
	"checkpoints are saved, and deleted unless they have changed": testReplaceCheckpoints,

	"an event exists if and only if its transaction committed":   testAtomic,
	"a message carries what was enqueued":                        testAttributes,
	"a refused event leaves the transaction usable":              testRefusedEvent,
	"reads are ordered, and bounded in events":                   testReadBounds,
	"reads leave out large payloads, and those that are not due": testOmittedPayloads,
	"reads of keys return the key's events only":                 testReadKeys,
	"shards have one owner":                                      testMembership,
	"an expired relay loses its shards and knows it":             testExpiry,
	"shards that a relay does not know of are its to take again": testTakeAgain,
	"a settle without ownership changes nothing":                 testFence,
	"a settle of another event changes nothing":                  testSettleAnother,
	"a settle of swapped events loses none":                      testSettleSwapped,
	"each event of a settle gets its own result":                 testSettleRound,
	"a settle that fails changes nothing":                        testSettleNothing,
	"a retry waits until it is due":                              testRetry,
	"dead letters are kept, replayed and discarded":              testDeadLetters,
	"replays are counted, and dead letters found by type":        testReplaysAreCounted,
}

var storeOverlapTests = map[string]storeTest{
	"the watermark announces what commits late": testWatermark,
}

func testMembership(w *world) {
	first, owned := w.join(time.Minute)
	w.equal("shards of the first", len(owned), Shards)
	second, none := w.join(time.Minute)
	w.equal("shards of the second", len(none), 0)
	counts, err := parts.Of(w.Store).Renew(w.Context(),
		eventstore.RenewParams{Relay: second, Lease: time.Minute})
	w.must(err)
	w.equal("counts", counts, eventstore.RenewResult{Relays: 2, Shards: Shards})
	w.release(first, owned[:3])
	taken := w.take(second, 2, nil)
	w.equal("taken", len(taken), 2)
	for _, o := range taken {
		if o.Fence != 2 || o.Suspect {
			w.Fatalf("got %+v, want fence 2 and no suspicion", o)
		}
	}
	w.release(first, taken) // not the first's
	_, err = parts.Of(w.Store).Leave(w.Context(), eventstore.LeaveParams{Relay: first})
	w.must(err)
	w.equal("the rest", len(w.take(second, Shards, taken)), Shards-2)
}

func (w *world) release(relay storage.ID, owned []eventstore.Ownership) {
	w.Helper()
	_, err := parts.Of(w.Store).Release(w.Context(),
		eventstore.ReleaseParams{Relay: relay, Owned: owned})
	w.must(err)
}

func testExpiry(w *world) {
	gone, owned := w.join(time.Hour)
	w.equal("shards", len(owned), Shards)
	w.expire(gone)
	heir := w.register(time.Minute)
	var taken []eventstore.Ownership
	eventually.True(w, "the lease ends", func() bool {
		taken = w.take(heir, Shards, nil)
		return len(taken) > 0
	})
	w.equal("taken", len(taken), Shards)
	for _, o := range taken {
		if o.Fence != 2 || !o.Suspect {
			w.Fatalf("got %+v, want fence 2 and suspicion", o)
		}
	}
	_, err := parts.Of(w.Store).Renew(w.Context(),
		eventstore.RenewParams{Relay: gone, Lease: time.Minute})
	if err != eventstore.ErrLeaseLost {
		w.Fatalf("renewing an expired lease: got %v, want ErrLeaseLost", err)
	}
}

func testTakeAgain(w *world) {
	relay, owned := w.join(time.Minute)
	again := w.take(relay, Shards, owned[2:])
	w.equal("shards", len(again), 2)
	if again[0].Suspect || again[0].Fence != 2 {
		w.Fatalf("got %+v, want fence 2 and no suspicion", again[0])
	}
}
