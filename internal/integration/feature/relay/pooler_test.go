//go:build servers

package relay_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/testenv/pgbouncerenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// TestBehindATransactionPooler runs everything through PgBouncer, which may give each transaction
// another connection, in every mode of pgx that needs no named statements.
func TestBehindATransactionPooler(t *testing.T) {
	t.Parallel()
	for _, mode := range []pgx.QueryExecMode{
		pgx.QueryExecModeCacheDescribe, pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol,
	} {
		t.Run(strings.ReplaceAll(mode.String(), " ", "_"), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.pool = connect(t, pgbouncerenv.New(t, w.url), func(c *pgxpool.Config) {
				c.ConnConfig.DefaultQueryExecMode = mode
			})
			w.store = events.NewStore(w.pool)
			w.wholePath()
		})
	}
}

// wholePath takes events through every query: enqueue, relay with retries and dead letters, replay,
// inbox, duplicate, maintenance.
func (w *world) wholePath() {
	w.Helper()
	recording := &outboxtest.RecordingPublisher{}
	broken := true
	var refused atomic.Bool
	faulty := &outboxtest.FaultyPublisher{Next: recording,
		Decide: func(m *outbox.Message) outboxtest.Fault {
			switch {
			case m.Key == "refused" && broken:
				return outboxtest.RefuseForGood
			case m.Key == "shaky" && !refused.Swap(true):
				return outboxtest.Refuse
			}
			return outboxtest.Deliver
		}}
	w.queue(thing("batch", 1))
	ids := w.enqueue(thing("refused", 1), thing("shaky", 1), thing("steady", 1),
		events.StrayHappenedV1{Entity: "no key", N: 7})
	w.relayOnce(faulty, 1, 1)
	w.relayUntil(faulty, func() bool { return w.pending() == 0 })
	w.equal("published", len(recording.Messages()), 4)
	broken = false
	w.equal("replayed", w.replay(ids[0]), 1)
	w.relayUntil(faulty, func() bool { return w.pending() == 0 })
	messages := recording.Messages()
	w.equal("published", len(messages), 5)
	w.equal("the replayed", messages[4].ID, ids[0])
	w.applyOnce(&messages[4])
	w.relayUntil(faulty, func() bool { return w.pending() == 0 })
	w.enqueue(manyThings(many)...)
	w.relayUntil(faulty, func() bool { return w.pending() == 0 })
	w.equal("published", len(recording.Messages()), 6+many)
	w.must(w.store.Transact(w.Context(), func(tx pgx.Tx) error { w.add(tx, 1, 2); return nil }))
	w.relayUntil(faulty, func() bool { return w.pending() == 0 })
	w.equal("published", len(recording.Messages()), 8+many)
	w.maintain(w.store)
	w.notify()
}

// queue enqueues an event in a batch.
func (w *world) queue(e events.Event) {
	w.Helper()
	tx := w.begin()
	var batch pgx.Batch
	_, err := w.store.QueueThingHappenedV1(w.Context(), &batch, e.(events.ThingHappenedV1),
		outbox.WithHeader("tenant", "größe"))
	w.must(err)
	w.must(tx.SendBatch(w.Context(), &batch).Close())
	w.must(tx.Commit(w.Context()))
}

func (w *world) relayOnce(p outbox.Publisher, dead, retried int64) {
	w.Helper()
	relay, err := outbox.NewRelay(w.store, p, quick())
	w.must(err)
	ctx, cancel := context.WithTimeout(w.Context(), eventually.Patience)
	defer cancel()
	s, err := relay.RunOnce(ctx)
	w.must(err)
	w.equal("dead and retried", fmt.Sprint(s.Dead, " ", s.Retried), fmt.Sprint(dead, " ", retried))
}

func (w *world) relayUntil(p outbox.Publisher, condition func() bool) {
	w.Helper()
	_, stop := w.run(w.store, p, quick())
	defer stop()
	eventually.True(w, "the relay has done its work", condition)
}

// applyOnce has a consumer handle an event, which causes another one, and then handle it again.
func (w *world) applyOnce(m *outbox.Message) {
	w.Helper()
	consumer := events.NewWitness(w.store, emitting{})
	for _, want := range []inbox.Outcome{inbox.OutcomeApplied, inbox.OutcomeDuplicate} {
		outcome, err := consumer.Handle(w.Context(), m)
		w.must(err)
		w.equal("outcome", outcome, want)
	}
	w.equal("events caused",
		query[int](w, `SELECT count(*) FROM outbox WHERE causation_id = $1`, m.ID.String()), 1)
}

// emitting is a consumer that emits one event for each that it handles.
type emitting struct{}

func (emitting) HandleThingHappenedV1(
	ctx context.Context, tx events.WitnessTx, e events.ThingHappenedV1,
) error {
	_, err := tx.EnqueueStrayHappenedV1(ctx, events.StrayHappenedV1(e))
	return err
}
