//go:build servers

package relay_test

import (
	"context"
	storequery "github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// polled records where a relay's polls start.
type polled struct {
	*storetest.Store
	read  atomic.Pointer[eventstore.ReadParams] // the last one with a status
	moved atomic.Pointer[eventstore.EnqueueDueParams]
}

func (s *polled) Parts() storage.Parts { return s.ReplacedBy(s) }

func (s *polled) Read(ctx context.Context, p eventstore.ReadParams) (eventstore.ReadResult, error) {
	if p.Status != nil {
		s.read.Store(&p)
	}
	return s.Store.Read(ctx, p)
}

func (s *polled) EnqueueDue(
	ctx context.Context, p eventstore.EnqueueDueParams,
) (eventstore.EnqueueDueResult, error) {
	s.moved.Store(&p)
	return s.Store.EnqueueDue(ctx, p)
}

// awaitPositions waits until the polls for due events have a position.
func (s *polled) awaitPositions(w *world) {
	eventually.True(w, "the polls have positions", func() bool {
		p := s.read.Load()
		return p != nil && !p.Status.RetriesSince.IsZero() && !p.Status.DelayedSince.IsZero()
	})
}

func (w *world) delay(tx pgx.Tx, e events.Event) {
	w.Helper()
	_, err := w.store.EnqueueVersions(w.Context(), tx, []events.Event{e},
		outbox.After(time.Millisecond))
	w.must(err)
}

func TestRelayStartsItsPollsAfterFinishedWork(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.backlog(100, 10)
	last := query[int64](w, `SELECT max(seq) FROM outbox`)
	w.exec(`DELETE FROM outbox`)
	s, p := &polled{Store: storetest.Of(w.store)}, new(outboxtest.RecordingPublisher)
	w.run(s, p, quick())
	s.awaitPositions(w)
	eventually.True(w, "shards without events are read from the watermark", func() bool {
		lowest := last
		for _, shard := range s.read.Load().Shards {
			lowest = min(lowest, shard.After)
		}
		return lowest == last
	})
	tx := w.begin()
	w.delay(tx, thing("a", 1))
	w.must(tx.Commit(t.Context()))
	w.published(p, 1)
	w.equal("the move has a position", s.moved.Load().Since.IsZero(), false)
}

func TestPollsIgnoreEventsBeforeTheirPositionUntilTheNextSearch(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	s, p := &polled{Store: storetest.Of(w.store)}, new(outboxtest.RecordingPublisher)
	_, stop := w.run(s, p, quick())
	s.awaitPositions(w)
	stop()
	tx := w.begin()
	w.delay(tx, thing("a", 1))
	_, err := tx.Exec(t.Context(), `UPDATE outbox_delayed SET due_at = now() - interval '1 hour'`)
	w.must(err)
	w.must(tx.Commit(t.Context()))
	w.enqueue(thing("b", 1))
	w.exec(`UPDATE outbox SET available_at = now() - interval '1 hour'`)

	poll := *s.read.Load()
	isDue := func() [2]bool {
		r, err := parts.Of(w.store).Read(t.Context(), poll)
		w.must(err)
		return [2]bool{r.Status.RetryDue, r.Status.DelayedDue}
	}
	w.equal("due after the old positions", isDue(), [2]bool{false, false})
	oldest, err := parts.Of(w.store).DueFinder.FindOldestDue(t.Context(),
		eventstore.FindOldestDueParams{})
	w.must(err)
	poll.Status.RetriesSince, poll.Status.DelayedSince = oldest.Retry, oldest.Delayed
	w.equal("due after the new positions", isDue(), [2]bool{true, true})
}

func TestPositionOfPollsWaitsForAnOpenTransaction(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	// This role cannot see when the producer's transaction began.
	config := w.pool.Config()
	config.ConnConfig.RuntimeParams["role"] = "pg_read_all_data"
	otherRole, err := pgxpool.NewWithConfig(t.Context(), config)
	w.must(err)
	defer otherRole.Close()
	tx := w.begin()
	w.delay(tx, thing("a", 1))
	var due time.Time
	w.must(tx.QueryRow(t.Context(), `SELECT due_at FROM outbox_delayed`).Scan(&due))
	eventually.True(w, "the event is due",
		func() bool { return query[bool](w, `SELECT now() > $1`, due) })
	var latest time.Time
	for _, relay := range []*events.Store{w.store, events.NewStore(otherRole)} {
		oldest, err := parts.Of(relay).DueFinder.FindOldestDue(t.Context(),
			eventstore.FindOldestDueParams{})
		w.must(err)
		if oldest.Delayed.After(latest) {
			latest = oldest.Delayed
		}
	}
	w.must(tx.Commit(t.Context()))
	moved, err := parts.Of(w.store).EnqueueDue(t.Context(),
		eventstore.EnqueueDueParams{Limit: 10, Since: latest})
	w.must(err)
	w.equal("moved events", moved.Enqueued, 1)
}

// searchExplainer plans a query on each call, as a store does if the query has optional filters.
type searchExplainer struct{ *explainer }

func (e searchExplainer) Query(_ context.Context, sql string, args ...any) (pgx.Rows, error) {
	e.explain(queries.PlanWrite, sql, args)
	return nil, pgx.ErrNoRows
}

func TestCountOfWaitingMessagesReadsNoParkedOnes(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.fillTables(5000)
	w.vacuum(`VACUUM (ANALYZE, INDEX_CLEANUP ON) inbox_dead`)
	pages := func(state inboxstore.State) int {
		e := &explainer{world: w, query: "CountDeadMessages", mode: "force_custom_plan"}
		db := queries.New(searchExplainer{e}, w.statements())
		_, _ = db.CountDeadMessages(t.Context(), storequery.CountDeadMessagesParams{
			Consumer: "witness", MessageState: int(state), Before: time.Now(), Most: 10_000,
		})
		return e.pages
	}
	waiting, parked := pages(inboxstore.StateWaiting), pages(inboxstore.StateDead)
	if waiting*4 > parked {
		t.Errorf("the count of waiting messages touches %d pages, and of parked ones %d",
			waiting, parked)
	}
}
