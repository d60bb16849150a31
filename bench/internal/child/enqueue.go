package child

import (
	"context"
	"database/sql"
	"encoding/json"
	"strings"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/rival"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
)

// Enqueue has n processes enqueue that many events each in the SQLite database at path, as fast as
// they can, each event in a transaction of its own. It returns how many transactions were
// committed, and how many failed because the database was locked.
func Enqueue(
	ctx context.Context, n int, path string, events int,
) (committed, locked int, err error) {
	var last []Progress
	_, err = runJob(ctx, n, job{URL: path, Events: events}, func(f *Fleet) error {
		err := f.Await(ctx, func(all []Progress) bool {
			for _, p := range all {
				if p.Committed+p.Locked < events {
					return false
				}
			}
			return true
		})
		last = f.progress
		return err
	})
	for _, p := range last {
		committed += p.Committed
		locked += p.Locked
	}
	return committed, locked, err
}

func (j job) enqueue(ctx context.Context, out *json.Encoder) error {
	db, err := lab.OpenFile(j.URL)
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }()
	record, err := createRecord(j.Record)
	if err != nil {
		return err
	}
	store := sqlite.NewStore(db)
	var p Progress
	for _, o := range rival.Uniform(j.Events).Orders() {
		err := store.Transact(ctx, func(tx *sql.Tx) error {
			_, err := store.EnqueueOrderPlacedV1(ctx, tx, rival.SQLiteOrder(o))
			return err
		})
		switch {
		case err == nil:
			p.Committed++
		case strings.Contains(err.Error(), "database is locked"):
			p.Locked++
		default:
			return err
		}
	}
	if err := record.close(); err != nil {
		return err
	}
	r, err := newReport()
	if err != nil {
		return err
	}
	if err := out.Encode(line{Progress: p, Report: &r}); err != nil {
		return err
	}
	<-ctx.Done() // as a relay does, until the parent has seen it
	return nil
}
