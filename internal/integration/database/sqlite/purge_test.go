package sqlite_test

import (
	"strings"
	"testing"
	"time"

	prefixed "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/personal/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
)

func TestPurgeWhoseCommitFailsCountsNoRows(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := &world{T: t, pool: open(t, driver, "personal")}
		w.pool.SetMaxOpenConns(1) // the pragma applies to one connection
		w.exec(`PRAGMA foreign_keys = ON`)
		w.exec(`WITH number (i) AS (VALUES (1), (2), (3))
			INSERT INTO app_outbox_sent (shard, seq, id, type, version, topic, key, payload,
				content_type, attempts, created_at, sent_at)
			SELECT 0, i, randomblob(16), 'thing.happened', 1, 'things', '', x'', 'text/plain', 0, 0,
				i FROM number`)

		// Each deletion breaks a constraint that SQLite checks only at the commit.
		w.exec(`CREATE TABLE orphan (id INTEGER PRIMARY KEY,
			parent INTEGER REFERENCES orphan DEFERRABLE INITIALLY DEFERRED)`)
		w.exec(`CREATE TRIGGER spoil AFTER DELETE ON app_outbox_sent
			BEGIN INSERT INTO orphan (parent) VALUES (-1); END`)

		store := parts.Of(prefixed.NewStore(w.pool))
		p := eventstore.PurgeParams{What: eventstore.PurgePublished, Before: time.Now(), Limit: 2}
		failed, err := store.Purge(t.Context(), p)
		if err == nil || !strings.Contains(err.Error(), "FOREIGN KEY") {
			t.Fatalf("got %v, want the error of the commit", err)
		}
		w.equal("rows that the failed purge counts", failed.Rows, 0)
		w.equal("rows left", query[int](w, `SELECT count(*) FROM app_outbox_sent`), 3)

		w.exec(`DROP TRIGGER spoil`)
		purged, err := store.Purge(t.Context(), p)
		w.must(err)
		w.equal("rows that the next purge counts", purged.Rows, 2)
	})
}
