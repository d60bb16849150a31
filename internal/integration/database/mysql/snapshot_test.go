package mysql_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/fixtures/mysql/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

func TestRelayOfAnEmptyOutboxReadsAfterTheDeletedEvents(t *testing.T) {
	t.Parallel()
	w, p := newWorld(t), new(outboxtest.RecordingPublisher)
	w.enqueue(things("gone", 5)...)
	w.exec("DELETE FROM outbox")
	await := w.watch(p)
	await(5)
	w.enqueue(thing("new", 1))
	w.equal("published", w.published(p, 1)["new"], []int{1})
}

func TestPositionOfPollsIncludesUncommittedEvents(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	tx := w.begin(thing("retry", 1))
	_, err := w.store.EnqueueVersions(t.Context(), tx, []events.Event{thing("delayed", 1)},
		outbox.After(time.Hour))
	w.must(err)
	changes := []string{"outbox SET available_at = 1", "outbox_delayed SET due_at = 2"}
	for _, change := range changes {
		_, err = tx.ExecContext(t.Context(), "UPDATE "+change)
		w.must(err)
	}
	oldest, err := parts.Of(w.store).DueFinder.FindOldestDue(t.Context(),
		eventstore.FindOldestDueParams{})
	w.must(err)
	w.equal("oldest", []int64{oldest.Retry.UnixMicro(), oldest.Delayed.UnixMicro()}, []int64{1, 2})
	w.must(tx.Commit())
	for want, since := range []time.Time{time.UnixMicro(3), oldest.Delayed} {
		moved, err := parts.Of(w.store).EnqueueDue(t.Context(),
			eventstore.EnqueueDueParams{Limit: 10, Since: since})
		w.must(err)
		w.equal("moved events", moved.Enqueued, want)
	}
}

func TestLiveWorkIsFoundWithoutReadingFinishedWork(t *testing.T) {
	t.Parallel()
	w := newJobWorld(t)
	const finished = 20_000
	const numbers = `WITH d AS (SELECT 1 AS i UNION SELECT 2 UNION SELECT 3 UNION SELECT 4
		UNION SELECT 5), n AS (SELECT 1 AS i FROM d AS a, d AS b, d AS c, d AS e, d AS f, d AS g,
		(SELECT 1 AS i UNION SELECT 2) AS h LIMIT 20000) `
	w.exec(`INSERT INTO job (id, queue, type, version, state, payload) ` + numbers +
		`SELECT UNHEX(REPLACE(UUID(), '-', '')), 'chores', 'chore.call', 1, 'done', '{}' FROM n`)
	w.exec(`INSERT INTO inbox_dead (consumer, event_id, type, version, source, topic, ` + "`key`" + `,
		payload, content_type, created_at, attempts, last_error, blocking) ` + numbers +
		`SELECT 'capturer', UNHEX(REPLACE(UUID(), '-', '')), 't', 1,
			'', '', '', '', '', 0, 1, '', 0 FROM n`)
	w.pool.SetMaxOpenConns(1) // the counters belong to a session
	reads := func() (sum int) {
		rows, err := w.pool.Query("SHOW SESSION STATUS LIKE 'Handler_read%'")
		w.must(err)
		for rows.Next() {
			var n int
			w.must(rows.Scan(new(string), &n))
			sum += n
		}
		w.must(rows.Err())
		return sum
	}
	check := func(what string, f func()) {
		before := reads()
		if f(); reads()-before > finished/4 {
			t.Errorf("%s: got %d reads among %d finished rows", what, reads()-before, finished)
		}
	}
	for _, f := range []jobs.Filter{{Retrying: true}, {Key: "a"}, {State: jobs.StateDead}} {
		check(fmt.Sprintf("%+v", f), func() {
			for j, err := range jobs.OperatorOf(w.jobs).List(t.Context(), f) {
				t.Errorf("%+v: got job %s and the error %v, want none", f, j.ID, err)
			}
		})
	}
	check("waiting messages", func() {
		_, err := parts.Of(w.jobs).Inbox.CountDeadMessages(t.Context(),
			consumerstore.CountDeadMessagesParams{
				Filter: inboxstore.Filter{Consumer: "capturer", State: inboxstore.StateWaiting},
				Limit:  10_000,
			})
		w.must(err)
	})
}
