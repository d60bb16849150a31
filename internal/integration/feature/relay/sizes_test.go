//go:build servers

package relay_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// modest is a store whose reads fail if they ask for more than a few events at once, as they do
// with a short statement_timeout or over a slow line.
type modest struct {
	*memstore.Store
	most    int
	refused atomic.Int64
}

func (s *modest) Parts() storage.Parts { return storetest.Replace(s.Store, s) }

func (s *modest) check(asked int) error {
	if asked > s.most {
		s.refused.Add(1)
		return fmt.Errorf("%d events are too many", asked)
	}
	return nil
}

func asked(reads []eventstore.ShardRead) (n int) {
	for _, r := range reads {
		n += r.Limit
	}
	return n
}

func (s *modest) Read(ctx context.Context, p eventstore.ReadParams) (eventstore.ReadResult, error) {
	if err := s.check(asked(p.Shards)); err != nil {
		return eventstore.ReadResult{}, err
	}
	return s.Store.Read(ctx, p)
}

func (s *modest) ReadDue(
	ctx context.Context, p eventstore.ReadDueParams,
) (eventstore.ReadDueResult, error) {
	if err := s.check(asked(p.Shards)); err != nil {
		return eventstore.ReadDueResult{}, err
	}
	return s.Store.ReadDue(ctx, p)
}

func (s *modest) ReadKeys(
	ctx context.Context, p eventstore.ReadKeysParams,
) (eventstore.ReadKeysResult, error) {
	n := 0
	for _, k := range p.Keys {
		n += k.Limit
	}
	if err := s.check(n); err != nil {
		return eventstore.ReadKeysResult{}, err
	}
	return s.Store.ReadKeys(ctx, p)
}

// TestReadsThatFailForTheirSizeAreMadeSmaller has reads fail that ask for more than 3 events of 16
// shards. The first event of each key is refused once, so that the relay has to read due events and
// resumed keys, too.
func TestReadsThatFailForTheirSizeAreMadeSmaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory, ids := memory(t, things(60, 10)...)
		store := &modest{Store: memory, most: 3}
		w := &world{T: t}
		recording := &outboxtest.RecordingPublisher{}
		var refused sync.Map
		c := quick()
		_, stop := w.run(store, &outboxtest.FaultyPublisher{Next: recording,
			Decide: func(m *outbox.Message) outboxtest.Fault {
				if number(m) == 1 {
					if _, before := refused.LoadOrStore(m.ID, true); !before {
						return outboxtest.Refuse
					}
				}
				return outboxtest.Deliver
			}}, c)
		time.Sleep(time.Hour)
		stop()
		w.once(recording.Messages(), len(ids))
		w.orderedFirst(recording.Messages())
		if n := store.refused.Load(); n < 5 || n > 2000 {
			t.Errorf("%d reads were too large, want the few that it takes to find out", n)
		}
	})
}

// TestSettlesThatFailForTheirSizeAreMadeSmaller has a trigger refuse to delete more than ten rows
// in one statement.
func TestSettlesThatFailForTheirSizeAreMadeSmaller(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.exec(`CREATE FUNCTION refuse_many() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN
			IF (SELECT count(*) FROM gone) > 10 THEN RAISE EXCEPTION 'too many rows'; END IF;
			RETURN NULL;
		END $$`)
	w.exec(`CREATE TRIGGER refuse_many AFTER DELETE ON outbox REFERENCING OLD TABLE
		AS gone FOR EACH STATEMENT EXECUTE FUNCTION refuse_many()`)
	ids := w.enqueue(manyEntities(1000)...)
	recording := &outboxtest.RecordingPublisher{}
	_, stop := w.run(w.store, recording, unhurried())
	eventually.Equal(w, "pending events", w.pending, 0)
	stop()
	w.once(recording.Messages(), len(ids))
}

// manyEntities returns n events, each of a key of its own.
func manyEntities(n int) []events.Event {
	list := make([]events.Event, n)
	for i := range list {
		list[i] = thing(fmt.Sprint("key ", i), i)
	}
	return list
}

// TestAnEventThatCannotBeSettledStandsInNoOthersWay has a trigger refuse to delete two rows,
// whichever others are deleted with them.
func TestAnEventThatCannotBeSettledStandsInNoOthersWay(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.exec(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql
		AS $$ BEGIN RAISE EXCEPTION 'no'; END $$`)
	w.exec(`CREATE TRIGGER refuse BEFORE DELETE
		ON outbox FOR EACH ROW WHEN (OLD.key LIKE 'stuck%') EXECUTE FUNCTION refuse()`)
	recording := &outboxtest.RecordingPublisher{}
	relay, stop := w.run(w.store, recording, unhurried())
	n := 0
	for i := range 5 {
		list := append(manyEntities(400), events.StrayHappenedV1{N: 1})
		if i == 0 {
			list = append([]events.Event{thing("stuck", 1), thing("stuck too", 1)}, list...)
		}
		n += len(w.enqueue(list...))
		eventually.Equal(w, "pending events", w.pending, 2)
	}
	eventually.True(w, "what was settled is counted", func() bool {
		return relay.Stats().Published == int64(n-2)
	})
	w.exec(`DROP TRIGGER refuse ON outbox`)
	eventually.Equal(w, "pending events", w.pending, 0)
	stop()
	w.once(recording.Messages(), n)
}

// TestARelayEndsThoughAnEventCanNeverBeSettled shows that Run returns in time, with an error.
func TestARelayEndsThoughAnEventCanNeverBeSettled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory, _ := memory(t, things(5, 1)...)
		w := &world{T: t}
		store := &failing{Store: memory}
		store.set("Settle", errors.New("no"))
		relay, err := outbox.NewRelay(store, &outboxtest.RecordingPublisher{}, quick())
		w.must(err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := relay.Run(ctx); err == nil {
			t.Error("Run says that it has settled what can never be settled")
		}
		w.equal("pending", len(memory.Pending()), 5)
	})
}
