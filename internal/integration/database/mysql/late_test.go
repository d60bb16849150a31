package mysql_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/outboxgen/outboxgen/internal/fixtures/mysql/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// watched records the position from which a relay reads.
type watched struct {
	*storetest.Store
	position atomic.Int64
}

func (s *watched) Parts() storage.Parts { return s.ReplacedBy(s) }

func (s *watched) Read(
	ctx context.Context, p eventstore.ReadParams,
) (eventstore.ReadResult, error) {
	s.position.Store(p.Shards[0].After)
	return s.Store.Read(ctx, p)
}

// watch starts a relay, and returns a function that waits until it has read past a seq.
func (w *world) watch(p *outboxtest.RecordingPublisher) (await func(seq int64)) {
	s := &watched{Store: storetest.Of(w.store)}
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
