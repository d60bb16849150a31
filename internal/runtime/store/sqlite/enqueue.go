package sqlite

import (
	"context"
	"database/sql"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

func (s *Store) insert(ctx context.Context, tx *sql.Tx, rows []storage.Row) error {
	if s.file != nil { // a handler's transaction has been checked already
		if err := s.file.CheckFile(ctx, tx); err != nil {
			return err
		}
	}
	if err := adapter.CheckSQLiteTx(ctx, tx); err != nil {
		return err
	}
	for _, r := range rows {
		if err := insertOne(ctx, s.queriesOn(tx), r); err != nil {
			return err
		}
	}
	return nil
}
