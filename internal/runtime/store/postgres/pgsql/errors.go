package pgsql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
)

// withContext adds the context's error to the errors that drivers report in its place.
func withContext(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil && !errors.Is(err, ctx.Err()) &&
		(handlertx.IsCancelled(err) || errors.Is(err, driver.ErrBadConn)) {
		return fmt.Errorf("%w: %w", ctx.Err(), err)
	}
	return err
}

// control runs statements that depend on the handler's transaction being open.
func control(ctx context.Context, tx *sql.Tx, statements string, args ...any) error {
	_, err := tx.ExecContext(ctx, statements, args...)
	if errors.Is(err, sql.ErrTxDone) {
		return handlertx.ErrEnded
	}
	return handlertx.GuardError(err)
}
