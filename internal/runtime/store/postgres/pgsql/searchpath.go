package pgsql

import (
	"context"
	"database/sql"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
)

func init() { handlertx.SQLPathExec = pathExec }

// pathExec implements handlertx.SQLPathExec. database/sql hides a handler's statements, so any
// handler may have changed its search path, and each of its enqueues costs one more round trip.
func pathExec(untyped any) handlertx.Exec {
	tx := untyped.(*sql.Tx)
	if t, err := handlerOf(tx); err != nil || !t.usesPath {
		return nil
	}
	return func(ctx context.Context, statement string) (int64, error) {
		result, err := tx.ExecContext(ctx, statement)
		if err != nil {
			return 0, err
		}
		return result.RowsAffected()
	}
}

// savePath returns the statements that must precede each handler, so that its enqueues can return
// to the store's search path.
func (t *handlerTx) savePath() []string {
	if !t.usesPath {
		return nil
	}
	return []string{handlertx.SavePath}
}
