//go:build servers

package simulate_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// An operator changes rows in every possible way, while the relay remembers them as waiting for
// hours. Nothing tells the relay, so only its regular sweep can find the changes.
func TestEventsThatAreResetByHandAreFoundWithinAMinute(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store := w.Single()
		insert := func(shard int, key string, n int) {
			store.Exec(fmt.Sprintf(`WITH RECURSIVE copies (n) AS
					(SELECT 1 UNION ALL SELECT n + 1 FROM copies WHERE n < %d)
				INSERT INTO outbox (shard, id, type, version, topic, key, payload, content_type)
				SELECT %d, randomblob(16), 'charge.created', 1, 'charges', '%s',
					CAST('{}' AS BLOB), 'application/json' FROM copies`, n, shard, key))
		}
		broker := new(selectiveBroker)
		relay, err := outbox.NewRelay(unwatched{storetest.Of(store.Reopen().Store)}, broker,
			outbox.Config{
				MinRetryDelay: 10_000 * time.Hour, MaxRetryDelay: 10_000 * time.Hour,
				Logger: slog.New(slog.NewTextHandler(w.Output(), nil)),
			})
		w.Must(err)
		servicetest.Go(w, relay.Run)

		insert(0, "head", 2)
		insert(0, "deleted", 2)
		for shard := 1; shard <= 3; shard++ {
			insert(shard, "", 1)
		}
		eventually.Equal(w, "retried", func() int64 { return relay.Stats().Retried }, 5)
		for shard := range 4 { // the relay then reads each shard from above the waiting events
			insert(shard, fmt.Sprint("well ", shard), 50)
		}
		eventually.Equal(w, "published", func() int64 { return relay.Stats().Published }, 200)

		broker.acceptsAll.Store(true)
		store.Exec(`UPDATE outbox SET attempts = 0, available_at = NULL
			WHERE key = 'head' OR shard = 1`)
		store.Exec(`UPDATE outbox SET attempts = 0, available_at = NULL, shard = 0 WHERE shard = 2`)
		store.Exec(`REPLACE INTO outbox
				(seq, shard, id, type, version, topic, key, payload, content_type)
			SELECT seq, shard, id, type, version, topic, key, payload, content_type
			FROM outbox WHERE shard = 3`)
		store.Exec(`DELETE FROM outbox
			WHERE seq = (SELECT min(seq) FROM outbox WHERE key = 'deleted')`)

		simulate.Pass(time.Minute + 2*time.Second) // the sweep starts at the next poll
		w.Want("published events", len(broker.accepted.Messages()), 206)
		w.Want("pending events", store.Int("SELECT count(*) FROM outbox"), 0)
		w.Want("held keys", relay.Stats().Held, 0)
	})
}

// selectiveBroker accepts only the keys that start with "well", until acceptsAll is set.
type selectiveBroker struct {
	acceptsAll atomic.Bool
	accepted   outboxtest.RecordingPublisher
}

func (b *selectiveBroker) Publish(ctx context.Context, m *outbox.Message) error {
	if !b.acceptsAll.Load() && !strings.HasPrefix(m.Key, "well") {
		return outboxtest.ErrRefused
	}
	return b.accepted.Publish(ctx, m)
}

// unwatched is a store that does not watch its file for commits, which is slow to simulate.
type unwatched struct{ *storetest.Store }

func (s unwatched) Parts() storage.Parts { return s.ReplacedBy(s) }

func (unwatched) Listen(context.Context, eventstore.ListenParams) (eventstore.ListenResult, error) {
	return eventstore.ListenResult{}, eventstore.ErrUnsupported
}
