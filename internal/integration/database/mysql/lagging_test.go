//go:build servers

package mysql_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/outboxgen/outboxgen/internal/fixtures/mysql/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// switchingStore changes to another server between a relay's check and its read, at the first read
// that begins after a seq in every shard.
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
	isDue := true
	for _, shard := range p.Shards {
		isDue = isDue && shard.After >= s.after
	}
	if isDue && !s.isDone.Swap(true) {
		s.switchOver()
	}
	return s.Store.Read(ctx, p)
}

// numbered returns the events of a key, with the numbers from 1 to n.
func numbered(key string, n int) (list []events.Event, numbers []int) {
	for i := 1; i <= n; i++ {
		list, numbers = append(list, thing(key, i)), append(numbers, i)
	}
	return list, numbers
}

// TestKeyKeepsItsOrderWhenAReadReachesAPromotedReplica promotes a replica that lacks some events,
// and so gives their seqs to others. The relay's position is then in the middle of a key.
func TestKeyKeepsItsOrderWhenAReadReachesAPromotedReplica(t *testing.T) {
	t.Parallel()
	ctx, former := t.Context(), mysqlenv.Private(t, mysqlenv.Config{Binlog: true})
	w := worldIn(t, former.New(t), "plain")
	replica, err := former.StartReplica(ctx)
	w.must(err)
	t.Cleanup(func() { _ = replica.Stop() })

	// Without idle connections, the read connects to the replica at once, and sees no error.
	proxy := tcpproxy.New(t, former.Addr())
	pool := w.database.At(proxy.Address()).Open(t)
	pool.SetMaxIdleConns(0)
	const lost, later = 5, 10
	store := &switchingStore{
		Store: storetest.Of(events.NewStore(pool)), after: lost,
		switchOver: func() { proxy.Redirect(replica.Addr()) },
	}
	recording := new(outboxtest.RecordingPublisher)
	w.relay(store, recording)
	eventually.Equal(w, "shards without an owner", func() int {
		return w.count("DUAL WHERE NOT EXISTS (SELECT 1 FROM outbox_shard)") +
			w.count("outbox_shard WHERE relay IS NULL")
	}, 0)

	w.must(replica.CatchUp(ctx))
	w.must(replica.Promote(ctx))
	promoted := (&world{T: t, database: w.database.At(replica.Addr())}).with()
	list, want := numbered("later", later)
	promoted.enqueue(list...)
	list, _ = numbered("lost", lost)
	w.enqueue(list...)

	promoted.awaitSettled()
	w.equal("order", w.published(recording, later)["later"], want)
}
