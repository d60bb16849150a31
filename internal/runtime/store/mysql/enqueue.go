package mysql

import (
	"context"
	"database/sql"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

func (s *Store) insert(ctx context.Context, tx *sql.Tx, rows []storage.Row) error {
	joined, err := s.server.Inserts(ctx, tx, s.queriesOn(tx).conn)
	if err != nil {
		return err
	}
	if err := joined.LockEventKeys(ctx, rows); err != nil {
		return err
	}

	db := &queries{Queries: outboxdb.New(joined, s.sql)}
	for _, r := range rows {
		if err := insertOne(ctx, db, r); err != nil {
			return err
		}
	}
	return joined.Flush(ctx)
}

func (db *queries) reportSlow(ctx context.Context, first, last int64) error {
	return db.ReportSlowInsert(ctx, outboxdb.ReportSlowInsertParams{FirstSeq: first, LastSeq: last})
}

// listOwn returns the events that a transaction sees and other connections do not.
func listOwn(ctx context.Context, s *Store, db *queries, newest int64) ([]storage.Item, error) {
	items, err := listVisible(ctx, s, db, newest)
	if err != nil || s.pool.Stats().MaxOpenConnections == 1 {
		return items, err
	}
	others, err := listVisible(ctx, s, s.db, 2*newest)
	committed := map[storage.Position]bool{}
	for _, i := range others {
		committed[i.Position] = true
	}
	return slices.DeleteFunc(items, func(i storage.Item) bool { return committed[i.Position] }), err
}
