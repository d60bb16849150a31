package sqlite_test

import (
	"context"
	"os"
	"sync"
	"testing"
	"time"

	prefixed "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/personal/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// TestTheLongestRetentionOfADayCounts has relays of two releases maintain one file. The catalogue
// personal keeps published events for a day.
func TestTheLongestRetentionOfADayCounts(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := &world{T: t, pool: open(t, driver, "personal")}
		store := prefixed.NewStore(w.pool)
		const now = `CAST(unixepoch('subsec') * 1000000 AS INTEGER)`
		w.exec(`WITH RECURSIVE number (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM number
				WHERE i < 12000)
			INSERT INTO app_outbox_sent (shard, seq, id, type, version, topic, key, payload,
				content_type, attempts, created_at, sent_at)
			SELECT 0, i, randomblob(16), 'thing.happened', 1, 'things', '', x'', 'text/plain', 0, 0,
				` + now + ` - (12001 - i) * 60000000 FROM number`) // one a minute
		left := func() int {
			_, err := parts.Of(store).Maintain(t.Context(), eventstore.MaintainParams{})
			w.must(err)
			return query[int](w, `SELECT count(*) FROM app_outbox_sent`)
		}
		w.exec(`INSERT INTO app_outbox_retention VALUES (3 * 86400000000, ` + now + `)`)
		w.between("events of three days", left(), 4200, 4320)
		w.exec(`UPDATE app_outbox_retention SET asked_at = asked_at - 25 * 3600000000`)
		w.between("events of a day", left(), 1320, 1440)
	})
}

func (w *world) between(what string, got, least, most int) {
	w.Helper()
	if got < least || got > most {
		w.Errorf("%s: got %d, want %d to %d", what, got, least, most)
	}
}

// TestTheWriteAheadLogIsEmptied maintains the database beside a busy producer, and once more when
// that has ended.
func TestTheWriteAheadLogIsEmptied(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver)
		maintain := func() {
			_, err := parts.Of(w.store).Maintain(t.Context(), eventstore.MaintainParams{})
			w.must(err)
		}
		relay := w.run(w.store, publisherFunc(func(context.Context, *outbox.Message) error {
			return nil
		}), quick())
		const events = 500
		var producing sync.WaitGroup
		producing.Go(func() {
			for n := range events {
				if err := w.tryEnqueue(thing("key", n)); err != nil {
					t.Error(err)
				}
			}
		})
		eventually.True(w, "all is published", func() bool {
			maintain()
			return relay.Stats().Published == events
		})
		producing.Wait()
		relay.stop()
		maintain()
		wal, err := os.Stat(w.path + "-wal")
		w.must(err)
		w.equal("bytes of the log", wal.Size(), 0)
	})
}

// TestAClockThatIsSetBack leaves the lease of a relay that has died an hour in the future, as on a
// small device whose clock is wrong after a power failure. Its shards go to the next relay at once.
func TestAClockThatIsSetBack(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver)
		dead := outbox.ID{1}
		_, err := parts.Of(w.store).Join(t.Context(),
			eventstore.JoinParams{Relay: dead, Lease: time.Minute})
		w.must(err)
		_, err = parts.Of(w.store).Take(t.Context(), eventstore.TakeParams{Relay: dead, Max: 16})
		w.must(err)
		w.exec(`UPDATE outbox_relay SET expires_at = expires_at + 3600000000`)
		relay := w.run(w.store, &outboxtest.RecordingPublisher{}, quick())
		eventually.Equal(w, "the relay has all shards",
			func() int { return relay.Stats().Shards }, 16)
	})
}
