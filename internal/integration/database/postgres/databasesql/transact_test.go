//go:build servers

package databasesql_test

import (
	"database/sql"
	"errors"
	"testing"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
)

func TestTransactKeepsTheDefaultLevelAndRingsAtTheEnd(t *testing.T) {
	each(t, func(t *testing.T, r route) {
		w := r.create(t, serializable)
		rings, stop := parts.Of(w.store).Doorbell.Wait()
		defer stop()
		for _, want := range []error{errors.New("declined"), nil} {
			var level string
			early := false
			got := w.store.Transact(t.Context(), func(tx *sql.Tx) error {
				w.must(tx.QueryRowContext(t.Context(), "SHOW transaction_isolation").Scan(&level))
				_, err := w.store.Enqueue(t.Context(), tx, events.ThingHappenedV1{Entity: "a"})
				w.must(err)
				early = len(rings) > 0
				return want
			})
			if got != want || level != "serializable" || early || len(rings) != 1 {
				t.Fatalf("got %v at %s with %d rings (early: %v), want %v at serializable with one",
					got, level, len(rings), early, want)
			}
			<-rings
		}
		w.expect("SELECT count(*) FROM outbox", 1)
	}, direct, pooled, bun)
}

func TestTransactReportsARollbackAfterAnIgnoredError(t *testing.T) {
	each(t, func(t *testing.T, r route) {
		w := r.create(t)
		err := w.store.Transact(t.Context(), func(tx *sql.Tx) error {
			_, err := w.store.Enqueue(t.Context(), tx, events.ThingHappenedV1{Entity: "a"})
			_, _ = tx.ExecContext(t.Context(), "SELECT 1/0")
			return err
		})
		if err == nil {
			t.Error("got no error for a transaction that the server rolled back")
		}
		w.expect("SELECT count(*) FROM outbox", 0)
	}, direct, bun)
}
