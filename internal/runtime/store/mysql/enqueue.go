package mysql

import (
	"context"
	"database/sql"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/portable"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func (s *engine) Insert(ctx context.Context, untyped any, rows []storage.Row) error {
	tx := untyped.(*sql.Tx)
	joined, err := s.server.Inserts(ctx, tx, s.queriesOn(tx).conn)
	if err != nil {
		return err
	}
	if err := s.keyLocks.OrderEvents(ctx, tx, eventstore.OrderingKeys(rows)); err != nil {
		return err
	}

	db := queries.New(joined, s.sql)
	for _, r := range rows {
		if err := portable.InsertOne(ctx, db, r); err != nil {
			return err
		}
	}
	return joined.Flush(ctx)
}

func (db *operations) reportSlow(ctx context.Context, first, last int64) error {
	return db.ReportSlowInsert(ctx, queries.ReportSlowInsertParams{FirstSeq: first, LastSeq: last})
}

// ListOwn returns the events that a transaction sees and other connections do not.
func (s *engine) ListOwn(ctx context.Context, tx any, newest int64) ([]eventstore.Item, error) {
	items, err := s.ListVisible(ctx, s.In(tx), newest)
	if err != nil || s.pool.Stats().MaxOpenConnections == 1 {
		return items, err
	}
	others, err := s.ListVisible(ctx, s.db, 2*newest)
	committed := map[storage.Position]bool{}
	for _, i := range others {
		committed[i.Position] = true
	}
	return slices.DeleteFunc(items, func(i eventstore.Item) bool {
		return committed[i.Position]
	}), err
}
