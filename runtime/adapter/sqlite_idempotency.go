package adapter

import (
	"context"
	"database/sql"

	"github.com/outboxgen/outboxgen/runtime/inbox"
)

// UndoHandler rolls back the writes in RunHandler's transaction, and keeps it open.
func (s *SQLite) UndoHandler(ctx context.Context, tx *sql.Tx) error {
	return useSavepoint(ctx, tx, "ROLLBACK TO "+savepoint)
}

// CheckHandlerTx returns inbox.ErrTxEnded if RunHandler's transaction has ended, after which each
// statement would commit by itself.
func (s *SQLite) CheckHandlerTx(ctx context.Context, tx *sql.Tx) error {
	return useSavepoint(ctx, tx, "RELEASE "+savepoint+"; SAVEPOINT "+savepoint)
}

func useSavepoint(ctx context.Context, tx *sql.Tx, statement string) error {
	_, err := tx.ExecContext(ctx, statement)
	if ctx.Err() == nil && endedByHandler(err) {
		return inbox.ErrTxEnded
	}
	return err
}
