package mysql_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/outboxgen/outboxgen/internal/eventually"
	"github.com/outboxgen/outboxgen/internal/fixtures/mysql/plain/events"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// watched records the position from which a relay reads.
type watched struct {
	*events.Store
	position atomic.Int64
}

func (s *watched) Read(ctx context.Context, p storage.ReadParams) (storage.ReadResult, error) {
	s.position.Store(p.Shards[0].After)
	return s.Store.Read(ctx, p)
}

// watch starts a relay, and returns a function that waits until it has read past a seq.
func (w *world) watch(p *outboxtest.RecordingPublisher) (await func(seq int64)) {
	s := &watched{Store: w.store}
	w.relay(s, p)
	return func(seq int64) {
		w.Helper()
		eventually.True(w, "the relay advances", func() bool { return s.position.Load() >= seq })
	}
}

func things(key string, n int) (list []events.Event) {
	for i := range n {
		list = append(list, thing(key, i))
	}
	return list
}

func TestLateCommitKeepsItsOrderAndDelaysNoOtherEvent(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 1200} { // more than the relay checks after each read
		w, p := newWorld(t), new(outboxtest.RecordingPublisher)
		await := w.watch(p)
		w.enqueue(thing("other", 0))
		rolledBack, late := w.begin(thing("never", 0)), w.begin(things("late", size)...)
		w.enqueue(things("other", 5)...)
		await(int64(size) + 7)
		w.awaitSettled()
		w.must(rolledBack.Rollback())
		w.must(late.Commit())
		w.enqueue(thing("late", size))
		got := w.published(p, size+7)["late"]
		w.equal("complete and in order", len(got) == size+1 && slices.IsSorted(got), true)
	}
}

func TestInsertThatStallsBeforeItsRowExistsIsNotSkipped(t *testing.T) {
	t.Parallel()
	w, p := newWorld(t), new(outboxtest.RecordingPublisher)
	// The first row reserves both seqs, and the second one waits for the gate.
	w.exec("CREATE TRIGGER stall BEFORE INSERT ON outbox FOR EACH ROW BEGIN " +
		"IF NEW.key = 'late' THEN DO GET_LOCK(CONCAT(DATABASE(), 'arrived'), 0); " +
		"DO GET_LOCK(DATABASE(), 50); DO RELEASE_ALL_LOCKS(); END IF; END")
	gate := w.begin()
	_, err := gate.Exec("DO GET_LOCK(DATABASE(), 0)")
	w.must(err)
	late, inserted := w.begin(), make(chan error)
	go func() {
		_, err := w.store.Enqueue(t.Context(), late, thing("first", 0), thing("late", 1))
		inserted <- err
	}()
	eventually.True(w, "the INSERT stalls", func() bool {
		return w.count("DUAL WHERE IS_USED_LOCK(CONCAT(DATABASE(), 'arrived'))") == 1
	})
	await := w.watch(p)
	w.enqueue(thing("other", 0))
	await(3)
	_, err = gate.Exec("DO RELEASE_ALL_LOCKS()")
	w.must(err)
	w.must(<-inserted)
	_, err = late.Exec("DELETE FROM outbox WHERE seq = 1") // the row that a dirty read has seen
	w.must(err)
	w.must(late.Commit())
	w.enqueue(thing("late", 2))
	w.equal("order", w.published(p, 3)["late"], []int{1, 2})
	eventually.True(w, "the report is deleted", func() bool {
		_, err := w.store.Maintain(t.Context(), storage.MaintainParams{})
		return err == nil && w.count("outbox_slow") == 0
	})
}

func TestRelayStartsAgainWhenSeqsAreReused(t *testing.T) {
	t.Parallel()
	w, p := newWorld(t), new(outboxtest.RecordingPublisher)
	await := w.watch(p)
	w.enqueue(things("before", 10)...)
	w.published(p, 10)
	await(10)
	w.exec("TRUNCATE outbox")
	w.enqueue(things("after", 2)...)
	w.equal("events", w.published(p, 12)["after"], []int{0, 1})
}

func TestRestartChangesTheIncarnation(t *testing.T) {
	t.Parallel()
	server := mysqlenv.Private(t, mysqlenv.Config{Flavour: mysqlenv.Default(), Durable: true})
	w, relay := worldIn(t, server.New(t), "plain"), storage.ID{1}
	_, err := w.store.Join(t.Context(), storage.JoinParams{Relay: relay, Lease: patience})
	w.must(err)
	incarnation := func() string {
		r, err := w.store.Check(t.Context(), storage.CheckParams{Relay: relay})
		w.must(err)
		return r.Incarnation
	}
	before := incarnation()
	eventually.True(w, "the server is older than its clock's resolution", func() bool {
		return w.count("DUAL WHERE (UUID_SHORT() >> 24 & 0xffffffff) < UNIX_TIMESTAMP()") == 1
	})
	w.equal("without a restart", incarnation(), before)
	server.Kill()
	w.must(server.Restart(t.Context()))
	w.equal("changed", incarnation() != before, true)
}
