//go:build servers

package relay_test

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// TestAnEventThatIsResetByHandIsFound changes rows in every way in which an operator may, while the
// relay remembers them as waiting for hours. A failed read brings the relay's sweep forward, so
// that the test need not wait a minute. Package simulate tests the regular sweep.
func TestAnEventThatIsResetByHandIsFound(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	var down atomic.Bool
	down.Store(true)
	recording := &outboxtest.RecordingPublisher{}
	c := quick()
	c.MinRetryDelay, c.MaxRetryDelay = 100*time.Hour, 100*time.Hour
	store := &failingRead{Store: storetest.Of(w.store)}
	relay, _ := w.run(store, publisherFunc(func(ctx context.Context, m *outbox.Message) error {
		if down.Load() && m.Key != "well" {
			return outboxtest.ErrRefused
		}
		return recording.Publish(ctx, m)
	}), c)
	w.enqueue(thing("head", 1), thing("head", 2), thing("deleted", 1), thing("deleted", 2))
	w.exec(`INSERT INTO outbox (shard, id, type, version, topic, key, payload, content_type)
		SELECT i, gen_random_uuid(), 'thing.happened', 1, 'things', '', '{}', 'application/json'
		FROM generate_series(1, 3) AS i`)
	eventually.Equal(w, "retried", func() int64 { return relay.Stats().Retried }, 5)
	for i := range 200 { // events that wait for a retry stand below those that are read from now on
		w.enqueue(thing("well", i))
	}
	eventually.Equal(w, "published", func() int64 { return relay.Stats().Published }, 200)

	down.Store(false)
	w.exec(`UPDATE outbox SET attempts = 0, available_at = NULL
		WHERE key = 'head' OR shard = 1 AND key = ''`)
	w.exec(`UPDATE outbox SET attempts = 0, available_at = NULL, shard = 9
		WHERE shard = 2 AND key = ''`)
	w.exec(`WITH gone AS (DELETE FROM outbox WHERE shard = 3 AND key = '' RETURNING *)
		INSERT INTO outbox (shard, id, type, version, topic, key, payload, content_type, seq)
		OVERRIDING SYSTEM VALUE
		SELECT shard, id, type, version, topic, key, payload, content_type, seq FROM gone`)
	w.exec(`DELETE FROM outbox WHERE seq = (SELECT min(seq) FROM outbox WHERE key = 'deleted')`)

	store.failsNext.Store(true)
	w.once(w.published(recording, 206), 206)
	eventually.Equal(w, "pending events", w.pending, 0)
	eventually.Equal(w, "held", func() int { return relay.Stats().Held }, 0)
}

// failingRead is a store whose next read fails once failsNext is set.
type failingRead struct {
	*storetest.Store
	failsNext atomic.Bool
}

func (s *failingRead) Parts() storage.Parts { return s.ReplacedBy(s) }

func (s *failingRead) Read(
	ctx context.Context, p eventstore.ReadParams,
) (eventstore.ReadResult, error) {
	if s.failsNext.Swap(false) {
		return eventstore.ReadResult{}, io.ErrUnexpectedEOF
	}
	return s.Store.Read(ctx, p)
}
