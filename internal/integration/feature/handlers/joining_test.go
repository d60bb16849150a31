//go:build servers

package handlers_test

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/idempotency/idempotencytest"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

func outlivesItsHandler(w *world) {
	var late context.Context
	detach := func(t tx) error {
		late = context.WithoutCancel(t)
		return nil
	}
	for _, h := range []handler{detach, w.joining(detach)} {
		w.want("outcome", w.task()(h), done)
		w.want("a call after the commit", w.atomically(late, w.record), nil)
		w.want("outcome", w.task()(failing(h)), failed)
		w.want("a call after the rollback is refused", w.atomically(late, w.record) != nil, true)
		w.want("a separate one", w.separately(late, w.joining(w.record)), nil)
		w.recorded(2)
	}

	var background sync.WaitGroup
	w.want("a handler that leaves calls running", w.task()(func(t tx) error {
		entered := make(chan bool, 3)
		for range cap(entered) {
			background.Go(func() {
				w.want("a call", w.atomically(context.WithoutCancel(t), func(t tx) error {
					entered <- true
					return w.record(t)
				}), nil)
			})
		}
		<-entered
		return nil
	}), done)
	background.Wait()
	w.recorded(3)
}

func outlivesItsBatch(w *world) {
	const messages = 6
	late := make(chan context.Context, 2*messages) // a slow batch is repeated singly
	consumer := w.batching(func(t tx) error {
		late <- context.WithoutCancel(t)
		return nil
	})
	var all sync.WaitGroup
	for range messages {
		all.Go(func() {
			m := &outbox.Message{ID: uuid.New(), Type: "thing.happened", Version: 1}
			w.want("outcome", w.outcomeOf(consumer.Handle(w.Context(), m)), done)
		})
	}
	all.Wait()
	for len(late) > 0 {
		_ = w.atomically(<-late, w.record)
	}
	w.recorded(messages)
}

// cancelledCall fails as an errgroup does, which cancels a member during its statement.
func cancelledCall(w *world) {
	slow := w.either("SELECT pg_sleep(0.3)", "DO SLEEP(0.3)")
	if w.family == "sqlite" {
		slow = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 1e6) " +
			"INSERT INTO effect SELECT n FROM c WHERE n < 0"
	}
	h := writesThen(func(t tx) error {
		ctx, cancel := context.WithCancel(t)
		defer cancel()
		return w.atomically(ctx, func(t tx) error {
			time.AfterFunc(30*time.Millisecond, cancel)
			return t.exec(slow)
		})
	}, errRefused)
	switch w.kind {
	case "endpoint":
		w.want("an outermost call", w.atomically(w.Context(), h), errRefused)
		answer := httptest.NewRecorder()
		w.middleware(quiet)(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
			w.want("a joined call", w.atomically(r.Context(), h), errRefused)
			out.WriteHeader(http.StatusGone)
		})).ServeHTTP(answer, idempotencytest.NewRequest("POST", "/", ""))
		w.want("status", answer.Code, http.StatusGone)
	case "job":
		w.want("outcome", w.task()(h), failed)
		w.want("reports", w.count(
			"job WHERE last_error LIKE '%refused%' AND seq = (SELECT max(seq) FROM job)"), 1)
	case "consumer":
		w.want("outcome", w.task()(h), failed)
		w.want("reports", w.count("inbox_dead WHERE last_error LIKE '%refused%'"), 1)
	}
	w.effects(0)
}

func choosesItsLevel(w *world) {
	outside, strictest := tx{Context: w.Context()}, w.at(sql.LevelSerializable, w.record)
	w.want("dirty reads are refused", w.at(sql.LevelReadUncommitted, nil)(outside) != nil, true)
	w.want("nested calls",
		w.at(sql.LevelSerializable, w.at(sql.LevelRepeatableRead, strictest))(outside), nil)
	w.isolation = "serializable"
	w.want("a strict handler", w.task()(strictest), done)
	w.recorded(2)
	if w.family == "sqlite" {
		return
	}
	w.isolation = ""
	w.want("a weaker handler", w.task()(func(t tx) error {
		text := fmt.Sprint(strictest(t))
		w.want(text+" has the remedy", strings.Contains(text, "isolation: serializable"), true)
		return nil
	}), done)
	w.recorded(0)
	for level, want := range map[sql.IsolationLevel]int{
		sql.LevelReadCommitted: 1, sql.LevelRepeatableRead: 0,
	} {
		var seen int
		count := func(t tx) error { return t.scan("SELECT count(*) FROM effect", &seen) }
		w.want("outcome", w.at(level, func(t tx) error {
			return cmp.Or(count(t), w.separately(t, tx.write), count(t))
		})(outside), nil)
		w.want(level.String()+": later commits seen", seen, want)
		w.effects(1)
	}
}

func joinsByPool(w *world) {
	pool := open(w.T, w.driver, w.url)
	first, second := sqlite.NewStore(pool), sqlite.NewStore(pool)
	use(w, first, second.EnqueueChargeCreatedV1, sqlite.ChargeCreatedV1{ChargeID: uuid.New()})
	w.helpers = helpersOf(w, second)
	expect := w.warnings()
	rings, stop := parts.Of(first).Doorbell.Wait()
	defer stop()
	joins(w)
	w.want("wake-ups of the first store", len(rings), 1)
	expect()
}

func separateEnqueues(w *world) {
	expect, reported := w.warnings(), &failures{TB: w}
	outboxtest.FailOnSeparateEnqueues(reported, w.jobs)
	enqueue := func(t tx) error {
		_, err := jobs.Enqueue(t, w.jobs, t.raw,
			chore{&jobs.Type{Name: "chore.skip", Version: 1, Queue: "unused", Args: chore{}}})
		return cmp.Or(err, w.emit(t))
	}
	w.want("outcome", w.task()(func(t tx) error {
		withHandlersContext := func(own tx) error { return enqueue(tx{t, own.raw}) }
		err := errors.Join(w.separately(t, enqueue), w.separately(t, withHandlersContext),
			enqueue(t), w.atomically(t, enqueue))
		if native, ok := t.raw.(pgx.Tx); ok && err == nil {
			return pgx.BeginFunc(t, native,
				func(nested pgx.Tx) error { return enqueue(tx{t, struct{ pgx.Tx }{nested}}) })
		}
		return err
	}), done)
	w.want("reports of sound enqueues", len(reported.all), 0)
	w.exec("DELETE FROM outbox", "DELETE FROM job WHERE queue = 'unused'")

	w.want("outcome", w.task()(func(t tx) error {
		return w.transact(w.Context(), func(own tx) error {
			w.wantRefusal(enqueue(tx{t, own.raw})) // which is the job's error
			w.wantRefusal(w.emit(tx{t, own.raw}))
			if native, ok := own.raw.(pgx.Tx); ok {
				w.wantRefusal(w.emit(tx{t, struct{ opaqueTx }{native}}))
			}
			return nil
		})
	}), done)
	w.want("the refusals are reported", len(reported.all) >= 2, true)
	w.want("jobs", w.count("job WHERE queue = 'unused'"), 0)
	w.recorded(0)
	expect()
}

// opaqueTx makes a wrapper whose transaction is in an unexported field.
type opaqueTx interface{ pgx.Tx }

func separateBatch(w *world) {
	store, isPgx := w.jobs.(*postgres.Store)
	if !isPgx {
		return
	}
	send := func(ctx context.Context, on tx) error {
		batch, e := new(pgx.Batch), postgres.ChargeCreatedV1{ChargeID: uuid.New()}
		_, err := store.QueueChargeCreatedV1(ctx, batch, e)
		return cmp.Or(err, on.raw.(pgx.Tx).SendBatch(w.Context(), batch).Close())
	}

	w.want("outcome", w.task()(func(t tx) error {
		onAnother := func(own tx) error { return send(t, own) }
		w.wantRefusal(w.transact(w.Context(), onAnother))
		return cmp.Or(send(t, t), w.separately(t, onAnother))
	}), done)
	w.want("events", w.count("outbox"), 2)
}

// connectionsIsolation looks for another connection's commit, at MySQL's default level.
func connectionsIsolation(w *world) {
	var before, after int
	w.want("outcome", w.task()(func(t tx) error {
		const count = "SELECT count(*) FROM effect"
		return cmp.Or(t.scan(count, &before), w.separately(t, tx.write), t.scan(count, &after))
	}), done)
	w.want("later commits seen", after-before, 0)
	w.effects(1)
}

// readsLatest is a handler that relies on MySQL's default level. Its first plain read must
// see a commit that follows the start of the transaction, as that of a lock's last holder does.
func (w *world) readsLatest(t tx) error {
	var seen int
	n := w.count("effect")
	err := cmp.Or(w.separately(t, tx.write), t.scan("SELECT count(*) FROM effect", &seen))
	w.want("the read sees the earlier commit", err != nil || seen > n, true)
	return err
}

func snapshotStartsInHandler(w *world) {
	try := w.task()
	w.want("outcome", try(w.readsLatest), done)
	if w.kind == "endpoint" {
		w.exec("UPDATE idempotency_key SET expires_at = 0")
		w.want("with an expired key", try(w.readsLatest), done)
		w.effects(2)
	}
}

// batchSharesNoSnapshot has each handler commit a row separately, and then look for that row.
func batchSharesNoSnapshot(w *world) {
	var last atomic.Int32
	last.Store(100)
	defer w.exec("DELETE FROM account WHERE id > 100")
	consumer := w.batching(func(t tx) error {
		var seen int
		id := last.Add(1)
		insert := sends(fmt.Sprintf("INSERT INTO account VALUES (%d, 0)", id))
		err := cmp.Or(w.separately(t, insert),
			t.scan(fmt.Sprint("SELECT count(*) FROM account WHERE id = ", id), &seen))
		w.want("the read sees the earlier commit", err != nil || seen == 1, true)
		return err
	})

	var all sync.WaitGroup
	for range 12 {
		all.Go(func() {
			m := &outbox.Message{ID: uuid.New(), Type: "thing.happened", Version: 1}
			w.want("outcome", w.outcomeOf(consumer.Handle(w.Context(), m)), done)
		})
	}
	all.Wait()
}

// relayFlushesBesideHandler takes the lock that a relay needs to flush the log before it publishes.
func relayFlushesBesideHandler(w *world) {
	w.want("outcome", w.task()(func(t tx) error {
		return w.separately(t, func(t tx) error {
			return t.scan("SELECT flushes FROM outbox_meta FOR UPDATE NOWAIT", new(int))
		})
	}), done)
}

// commitsDurably lets a deferred trigger record the setting with which each transaction commits.
func commitsDurably(w *world) {
	w.exec(`CREATE TABLE level (name text);
		CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO level VALUES (current_setting('synchronous_commit')); RETURN NULL; END $$;
		CREATE CONSTRAINT TRIGGER note AFTER INSERT ON effect INITIALLY DEFERRED
			FOR EACH ROW EXECUTE FUNCTION note()`)
	defer w.exec("DROP TABLE level; DROP FUNCTION note CASCADE")

	// The store sometimes runs deferred triggers early, with the handler's settings.
	if w.kind == "consumer" && !w.pooler && !w.hooks {
		w.want("a handler that lowers the setting", w.task()(func(t tx) error {
			return cmp.Or(t.exec("SET LOCAL synchronous_commit = off"), t.write())
		}), done)
		w.want("its level", w.count("level WHERE name = 'on'"), 1)
	}
	if w.pooler { // it refuses the setting as a parameter
		return
	}

	url := w.url
	for given, want := range map[string]string{
		"off": "on", "local": "on", "remote_apply": "remote_apply",
	} {
		w.exec("DELETE FROM level")
		w.url = url + "&synchronous_commit=" + given
		w.connect(8)
		w.want("outcome", w.task()(tx.write), done)
		w.want("Atomically", w.atomically(w.Context(), tx.write), nil)
		w.want(given+": commits at "+want, w.count("level WHERE name = '"+want+"'"), 2)
	}
}
