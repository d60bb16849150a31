package rival_test

import (
	"database/sql"
	"testing"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/rival"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
)

// newFile returns a SQLite database of the test's own with n pending events.
func newFile(t *testing.T, c rival.SQLiteContestant, n int) *lab.File {
	t.Helper()
	db, err := lab.NewFile()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(db.Drop)
	if err := c.Fill(t.Context(), db, rival.Uniform(n).Orders()); err != nil {
		t.Fatal(err)
	}
	return db
}

func TestSQLiteContestantPublishesEachEventOnce(t *testing.T) {
	t.Parallel()
	for _, c := range []rival.SQLiteContestant{
		rival.SQLiteRelay{}, rival.SQLiteLoop{Batch: 70}, rival.SQLiteRiver{},
	} {
		t.Run(c.Name(), func(t *testing.T) {
			t.Parallel()
			db := newFile(t, c, 300)
			var published rival.Counter
			took, err := c.Drain(t.Context(), db, &published, 300)
			if err != nil || took <= 0 || published.Load() != 300 {
				t.Errorf("%d events were published in %v, error %v", published.Load(), took, err)
			}
		})
	}
}

// TestTheInsertByHandMakesTheSameRow as the enqueue that it is compared with, except for the id.
func TestTheInsertByHandMakesTheSameRow(t *testing.T) {
	t.Parallel()
	db := newFile(t, rival.SQLiteRelay{}, 0)
	o := rival.Uniform(1).Orders()[0]
	err := rival.InTx(t.Context(), db.DB, func(tx *sql.Tx) error {
		store := sqlite.NewStore(db.DB)
		if _, err := store.EnqueueOrderPlacedV1(t.Context(), tx, rival.SQLiteOrder(o)); err != nil {
			return err
		}
		return rival.InsertSQLite(t.Context(), tx, o)
	})
	if err != nil {
		t.Fatal(err)
	}
	var rows, kinds int
	if err := db.QueryRowContext(t.Context(), `SELECT count(*), count(DISTINCT json_array(shard,
		type, version, topic, key, json(CAST(payload AS TEXT)), content_type, headers, causation_id))
		FROM outbox`).Scan(&rows, &kinds); err != nil || rows != 2 || kinds != 1 {
		t.Errorf("got %d rows of %d kinds and error %v, want 2 of the same kind", rows, kinds, err)
	}
}
