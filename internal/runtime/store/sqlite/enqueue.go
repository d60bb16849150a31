package sqlite

import (
	"context"
	"database/sql"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/portable"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/sqlitetx"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func (s *engine) Insert(ctx context.Context, untyped any, rows []storage.Row) error {
	tx := untyped.(*sql.Tx)
	if s.file != nil { // a handler's transaction has been checked already
		if err := s.file.CheckFile(ctx, tx); err != nil {
			return err
		}
	}
	if err := sqlitetx.CheckTx(ctx, tx); err != nil {
		return err
	}

	db := s.queriesOn(tx)
	for _, r := range rows {
		if err := portable.InsertOne(ctx, db, r); err != nil {
			return err
		}
	}
	return nil
}

func (s *engine) ListOwn(ctx context.Context, tx any, newest int64) ([]eventstore.Item, error) {
	return s.ListVisible(ctx, s.In(tx), newest)
}
