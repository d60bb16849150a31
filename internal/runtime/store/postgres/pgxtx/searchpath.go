package pgxtx

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
)

func init() { handlertx.PgxPathExec = pathExec }

// watchPath saves the search path before a handler's statement that may change it. It does so each
// time, because a rollback to a savepoint can erase the saved value.
func (t *tx) watchPath(sql string) {
	isOwn := sql == handlertx.EnterStorePath || sql == handlertx.LeaveStorePath
	if t.guarded && !t.left && !isOwn && handlertx.MayChangePath(sql) {
		t.hasOwnPath.Store(true)
		t.queue(handlertx.SavePath)
	}
}

// pathExec implements handlertx.PgxPathExec.
func pathExec(tx any) handlertx.Exec {
	h := handleOf(tx)
	if h == nil || !h.t.hasOwnPath.Load() {
		return nil
	}
	return func(ctx context.Context, statement string) (int64, error) {
		tag, err := h.Exec(ctx, statement)
		return tag.RowsAffected(), err
	}
}

// handleOf returns the handle that tx is or embeds, or nil.
func handleOf(tx any) *handle {
	switch tx := tx.(type) {
	case *handle:
		return tx
	case pgx.Tx:
		inner, _ := embeddedTx(tx)
		return handleOf(inner)
	}
	return nil
}
