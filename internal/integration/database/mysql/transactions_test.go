package mysql_test

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func newAccounts(t *testing.T) *world {
	w := newWorld(t)
	w.exec("CREATE TABLE account (name VARCHAR(50) PRIMARY KEY, n INT NOT NULL DEFAULT 0)")
	w.exec("INSERT INTO account (name) VALUES ('a'), ('b')")
	return w
}

// deadlock makes tx the victim of a deadlock with a larger transaction.
func (w *world) deadlock(tx *sql.Tx) {
	w.Helper()
	update := func(tx *sql.Tx, name string) error {
		_, err := tx.Exec("UPDATE account SET n = n + 1 WHERE name = ?", name)
		return err
	}
	other, done := w.begin(things("weight", 100)...), make(chan error)
	w.must(errors.Join(update(tx, "a"), update(other, "b")))
	go func() { done <- update(other, "a") }()
	w.fails(update(tx, "b"), "Error 1213")
	w.must(<-done)
	w.must(other.Rollback())
}

func (w *world) handle(run func(*sql.Tx) error) error {
	_, err := w.store.InTx(w.Context(), inboxstore.InTxParams[*sql.Tx]{Run: run})
	return err
}

func TestEnqueueFailsAfterAnIgnoredDeadlock(t *testing.T) {
	t.Parallel()
	for _, options := range []string{"sql_mode=''", "interpolateParams=true"} {
		enqueueAfterDeadlock(t, newAccounts(t).with(options))
	}
}

func enqueueAfterDeadlock(t *testing.T, w *world) {
	tx := w.begin(thing("before", 0))
	w.deadlock(tx)
	_, err := w.store.Enqueue(t.Context(), tx, thing("after", 0))
	w.fails(err, "the transaction has ended")
	w.must(tx.Commit())
	w.equal("events", w.count("outbox"), 0)
}

func TestHandlerThatIgnoresADeadlockCommitsNothing(t *testing.T) {
	t.Parallel()
	w := newAccounts(t)
	careless := func(tx *sql.Tx) error {
		w.deadlock(tx)
		_, _ = w.store.Enqueue(t.Context(), tx, thing("after", 0))
		_, err := tx.Exec("UPDATE account SET n = 7")
		return err
	}
	w.equal("handler", w.handle(careless), inbox.ErrTxEnded)
	w.fails(w.store.Transact(t.Context(), careless), "the transaction has ended")
	w.equal("writes", w.count("outbox")+w.count("account WHERE n > 0"), 0)
}

func TestHandlerRestoresItsConnection(t *testing.T) {
	t.Parallel()
	w := newWorld(t).with("wait_timeout=777", "innodb_lock_wait_timeout=77")
	w.pool.SetMaxOpenConns(1)
	session := func() (s string) {
		w.must(w.pool.QueryRow("SELECT CONCAT_WS(' ', CONNECTION_ID(), @@autocommit, " +
			"@@wait_timeout, @@innodb_lock_wait_timeout, RELEASE_ALL_LOCKS(), @@" + isolation() +
			")").Scan(&s))
		return s
	}
	before := session()
	for _, result := range []error{errors.New("failed"), nil} {
		w.equal("result", w.handle(func(tx *sql.Tx) error {
			_, err := parts.Of(w.store).Inbox.Claim(t.Context(), tx,
				consumerstore.ClaimParams{Consumer: "c"})
			return errors.Join(err, result)
		}), result)
		_, err := parts.Of(w.store).Maintain(t.Context(), eventstore.MaintainParams{})
		w.must(err)
		w.equal("session", session(), before)
	}
}

func TestHandlerErrorsOmitColumnValues(t *testing.T) {
	t.Parallel()
	w := newAccounts(t)
	for statement, name := range map[string]string{
		"INSERT INTO account (name) VALUES ('it''s secret'), ('it''s secret')": "PRIMARY",
		"UPDATE account SET n = 'secret'":                                      "column",
	} {
		for _, language := range []string{"en_US", "de_DE", "ja_JP"} {
			m := &outbox.Message{ID: uuid.New(), Type: "thing.happened", Version: 1}
			run := func(_ context.Context, tx *sql.Tx, _ *outbox.Message) error {
				_, err := tx.Exec(statement)
				return err
			}
			store := w.with("lc_messages='" + language + "'").store
			books := inbox.New("books", store, map[string]inbox.Route[*sql.Tx]{m.TypeName(): run})

			_, err := books.Handle(t.Context(), m)
			w.fails(err, "Error 1")
			if language == "en_US" {
				w.fails(err, name)
			}
			w.equal(err.Error()+" has the value", strings.Contains(err.Error(), "secret"), false)
		}
	}
}

func TestLockedDelayedEventHoldsOnlyItsKey(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	tx := w.begin()
	for _, key := range []string{"a", "a", "b"} {
		_, err := w.store.EnqueueVersions(t.Context(), tx, things(key, 1), outbox.After(time.Hour))
		w.must(err)
	}
	w.must(tx.Commit())
	w.exec("UPDATE outbox_delayed SET due_at = 1")
	_, err := w.begin().Exec("DELETE FROM outbox_delayed WHERE number = 1")
	w.must(err)
	r, err := parts.Of(w.store).EnqueueDue(t.Context(), eventstore.EnqueueDueParams{Limit: 10})
	w.must(err)
	w.equal("result", r, eventstore.EnqueueDueResult{Enqueued: 1, Left: 2})
	w.equal("events of b", w.count("outbox WHERE `key` = 'b'"), 1)
}

func TestForgetDoesNotWaitForARunningHandler(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.exec("INSERT INTO inbox (consumer, event_id, handled_at) " +
		"VALUES ('c', X'01', 1), ('c', X'03', 1)")
	_, err := w.begin().Exec("INSERT INTO inbox (consumer, event_id) VALUES ('c', X'02')")
	w.must(err)
	r, err := parts.Of(w.store).Inbox.Forget(t.Context(),
		consumerstore.ForgetParams{Consumer: "c", Retention: time.Hour, Limit: 10})
	w.must(err)
	w.equal("forgotten", r.Forgotten, 2)
}
