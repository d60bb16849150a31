//go:build servers

package databasesql_test

import (
	"database/sql"
	"errors"
	"testing"

	"github.com/outboxgen/outboxgen/internal/integration/feature/jobtest"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestServersPoolOfOneMissesNoJobThatIsNewerThanItsSnapshot(t *testing.T) {
	each(t, func(t *testing.T, r route) {
		w, ctx, id := r.create(t, serializable), t.Context(), outbox.ID{1}
		app := w.connect(1)
		var matched jobs.Matched
		cancel := func(tx *sql.Tx) (err error) {
			matched, err = jobs.CancelTx(ctx, jobtest.Unhurried(app.store), tx, jobs.ByID(id))
			return err
		}
		err := app.store.Transact(ctx, func(tx *sql.Tx) error {
			w.must(execIn(ctx, tx, "SELECT count(*) FROM effect"))
			w.exec("INSERT INTO job (id, queue, type, version, payload) VALUES ('" + id.String() +
				"', 'q', 't', 1, '')")
			return cancel(tx)
		})
		if sqlState(err) != "40001" {
			t.Errorf("got %v, want a serialisation failure", err)
		}
		w.must(app.store.Transact(ctx, cancel))
		if matched.Waiting != 1 {
			t.Errorf("the repetition matched %+v, want one waiting job", matched)
		}
	}, direct, bun)
}

func sqlState(err error) string {
	var coded interface{ SQLState() string }
	if errors.As(err, &coded) {
		return coded.SQLState()
	}
	return ""
}
