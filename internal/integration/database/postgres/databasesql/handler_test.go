//go:build servers

package databasesql_test

import (
	"context"
	"database/sql"
	"errors"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
)

var errRefused = errors.New("refused")

// after returns a handler that runs a statement, ignores its outcome and returns result.
func after(statement string, result error) func(*sql.Tx) error {
	return func(tx *sql.Tx) error {
		_, _ = tx.Exec(statement)
		return result
	}
}

func TestHandlerFailuresAreClassified(t *testing.T) {
	each(t, func(t *testing.T, r route) {
		w := r.create(t).connect(1)
		for name, c := range map[string]struct {
			run         func(*sql.Tx) error
			ended, lost bool
		}{
			"Commit":                {run: (*sql.Tx).Commit, ended: true},
			"Rollback":              {run: (*sql.Tx).Rollback, ended: true},
			"COMMIT":                {run: after("COMMIT", nil), ended: true},
			"ROLLBACK AND CHAIN":    {run: after("ROLLBACK AND CHAIN", nil), ended: true},
			"error after COMMIT":    {run: after("COMMIT", errRefused), ended: true},
			"ignored error":         {run: after("SELECT 1/0", nil)},
			"disconnection":         {run: after(terminate, errRefused), lost: true},
			"ignored disconnection": {run: after(terminate, nil), lost: true},
			"open rows": {run: func(tx *sql.Tx) error {
				_, _ = tx.Query("SELECT generate_series(1, $1::integer)", 10)
				return errRefused
			}},
			"own deadline": {run: func(tx *sql.Tx) error {
				ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
				defer cancel()
				return execIn(ctx, tx, "SELECT pg_sleep(60)")
			}},
		} {
			_, err := w.store.InTx(t.Context(), inboxstore.InTxParams[*sql.Tx]{Run: c.run})
			if err == nil || errors.Is(err, inbox.ErrTxEnded) != c.ended ||
				errors.Is(err, inbox.ErrConnectionLost) != c.lost {
				t.Errorf("%s: got %v, want ended %v and lost %v", name, err, c.ended, c.lost)
			}
			_, err = w.store.InTx(t.Context(),
				inboxstore.InTxParams[*sql.Tx]{Run: after("SELECT", nil)})
			if err != nil {
				t.Errorf("after %s: %v", name, err)
			}
		}
	}, direct)
}

func TestEndpointHandlerCannotCommitWithoutItsKey(t *testing.T) {
	each(t, func(t *testing.T, r route) {
		w := r.create(t)
		for _, commit := range []func(*sql.Tx) error{(*sql.Tx).Commit, after("COMMIT", nil)} {
			_, err := w.store.DoThingCreate(t.Context(), request(),
				func(ctx context.Context, tx events.ThingCreateTx) ([]byte, error) {
					w.must(execIn(ctx, tx.Tx, "INSERT INTO effect VALUES (1)"))
					_ = commit(tx.Tx)
					return nil, nil
				})
			if !errors.Is(err, idempotency.ErrTxEnded) {
				t.Errorf("got %v, want %v", err, idempotency.ErrTxEnded)
			}
			w.expect("SELECT n FROM effect UNION SELECT 2 FROM idempotency_key")
		}
	}, direct)
}

func TestHandlerSkipsConnectionsThatBrokeWhileIdle(t *testing.T) {
	each(t, func(t *testing.T, r route) {
		w := r.create(t)
		for range 2 {
			_, err := w.store.InTx(t.Context(),
				inboxstore.InTxParams[*sql.Tx]{Run: after("INSERT INTO effect VALUES (1)", nil)})
			w.must(err)
			w.connect(1).exec(`SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
				WHERE datname = current_database() AND pid <> pg_backend_pid()`)
		}
		w.connect(1).expect("SELECT n FROM effect", 1, 1)
	}, direct)
}

func TestIdleTimeoutIsReportedWithItsCode(t *testing.T) {
	each(t, func(t *testing.T, r route) {
		w := r.create(t)
		const idle = "SET LOCAL idle_in_transaction_session_timeout = 1"
		_, err := w.store.InTx(t.Context(),
			inboxstore.InTxParams[*sql.Tx]{Run: func(tx *sql.Tx) error {
				w.must(execIn(t.Context(), tx, idle))
				w.exec(`DO $$ BEGIN FOR i IN 1..6000 LOOP
				EXIT WHEN NOT EXISTS (SELECT FROM pg_stat_activity WHERE query = '` + idle + `');
				PERFORM pg_sleep(0.01), pg_stat_clear_snapshot(); END LOOP; END $$`)
				return execIn(t.Context(), tx, "SELECT 1")
			}})
		var server interface{ SQLState() string }
		if !errors.As(err, &server) || server.SQLState() != "25P03" {
			t.Errorf("got %v, want the code that charges the message an attempt", err)
		}
	}, map[string]route{"pgx": direct["pgx"]}) // lib/pq discards the codes of fatal errors
}
