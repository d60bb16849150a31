package mysql_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

func TestSlowSerializableInsertDelaysNoOtherEnqueue(t *testing.T) {
	t.Parallel()
	w := newWorld(t).with(isolation()+"='SERIALIZABLE'", "innodb_lock_wait_timeout=1")
	w.exec("CREATE TRIGGER stall BEFORE INSERT ON outbox FOR EACH ROW " +
		"DO SLEEP(IF(NEW.key = 'slow', 0.3, 0))")
	slow := w.begin(things("slow", 2)...)
	w.enqueue(thing("other", 0))
	w.must(slow.Commit())
	w.equal("reports", w.count("outbox_slow WHERE first_seq = 1 AND last_seq = 2"), 1)
}

// MariaDB turns a list of 1,000 values into a subquery, which may change the plan.
func TestLongListsDoNotWaitForOpenTransactions(t *testing.T) {
	t.Parallel()
	const n = 1500
	w, p := newWorld(t), new(outboxtest.RecordingPublisher)
	open := w.begin(thing("open", 0))
	_, err := w.store.EnqueueVersions(t.Context(), open, things("open", 1), outbox.After(time.Hour))
	w.must(err)
	w.enqueue(things("a", n)...)
	const columns = "shard, id, type, version, topic, `key`, payload, content_type"
	other := w.with(isolation() + "='READ-COMMITTED'")
	other.exec("INSERT INTO outbox_delayed (due_at, " + columns + ") SELECT 1, " + columns +
		" FROM outbox ORDER BY seq")
	r, err := parts.Of(w.store).EnqueueDue(t.Context(), eventstore.EnqueueDueParams{Limit: n})
	w.must(err)
	w.equal("enqueued", r.Enqueued, n)
	w.relay(w.store, p)
	w.equal("in order", slices.IsSorted(w.published(p, 2*n)["a"][n:]), true)
	w.awaitSettled()
}

func TestPayloadsMayExceedTheSortBuffer(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	tx := w.begin()
	for _, key := range []string{"a", "b"} {
		_, err := w.store.EnqueueVersions(t.Context(), tx, things(key, 1), outbox.After(time.Hour))
		w.must(err)
	}
	w.must(tx.Commit())
	w.exec("UPDATE outbox_delayed SET due_at = 1, payload = REPEAT('x', 3000000)")
	_, err := parts.Of(w.store).EnqueueDue(t.Context(), eventstore.EnqueueDueParams{Limit: 10})
	w.must(err)
	found, err := parts.Of(w.store).FindEvents(t.Context(),
		eventstore.FindEventsParams{State: eventstore.StatePending, Limit: 10, Payloads: true})
	w.must(err)
	w.equal("events", len(found.Events), 2)
	w.equal("bytes", len(found.Events[1].Payload), 3000000)
}

// The relay's polls start at the oldest due event that it has seen, so an event must not appear
// with a time from before the lock's release.
func TestDelayedEventIsNotDueBeforeABackupsLockEnds(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	backup, err := w.pool.Conn(t.Context())
	w.must(err)
	defer func() { _ = backup.Close() }()
	_, err = backup.ExecContext(t.Context(), "LOCK TABLES outbox_delayed READ")
	w.must(err)

	tx := w.begin()
	enqueue := servicetest.Launch(t, func(ctx context.Context) error {
		_, err := w.store.EnqueueVersions(ctx, tx, things("a", 1), outbox.After(time.Microsecond))
		return err
	})
	eventually.Equal(t, "waiting statements", func() int {
		return w.count("information_schema.processlist WHERE db = DATABASE() " +
			"AND state LIKE '%lock'")
	}, 1)
	var released int64
	w.must(backup.QueryRowContext(t.Context(),
		"SELECT UNIX_TIMESTAMP() * 1000000 + MICROSECOND(NOW(6))").Scan(&released))
	_, err = backup.ExecContext(t.Context(), "UNLOCK TABLES")
	w.must(err)

	w.must(enqueue.Wait())
	w.must(tx.Commit())
	w.equal("events due after the release",
		w.count(fmt.Sprint("outbox_delayed WHERE due_at >= ", released)), 1)
}
