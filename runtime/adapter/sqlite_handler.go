package adapter

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/outboxgen/outboxgen/runtime/inbox"
)

// savepoint is open while a handler runs. If the handler ends the transaction and begins another
// one, the savepoint is gone, and its work is never committed without the record that the event was
// handled.
const savepoint = "outboxgen_handler"

// RunHandler is Transact for a handler. It returns inbox.ErrTxEnded if run ends the transaction.
func (s *SQLite) RunHandler(ctx context.Context, run func(*sql.Tx) error) error {
	handled := false
	err := s.Transact(ctx, func(tx *sql.Tx) error {
		if _, err := tx.ExecContext(ctx, "SAVEPOINT "+savepoint); err != nil {
			return fmt.Errorf("inbox: begin: %w", err)
		}
		if err := run(tx); isLocked(err) && !errors.Is(err, errLocked) {
			return fmt.Errorf("%w: the handler's transaction holds the only write lock: use it "+
				"for all writes", err)
		} else if err != nil {
			return err
		}
		handled = true
		_, err := tx.ExecContext(ctx, "RELEASE "+savepoint)
		return err
	})
	if handled && ctx.Err() == nil && endedByHandler(err) {
		return inbox.ErrTxEnded
	}
	return err
}

// endedByHandler reports whether a commit failed because the handler had ended the transaction.
func endedByHandler(err error) bool {
	return errors.Is(err, sql.ErrTxDone) ||
		err != nil && strings.Contains(err.Error(), "no such savepoint")
}

// NextHandler returns an error unless another handler can share RunHandler's transaction. SQLite's
// only transaction setting is defer_foreign_keys, and resetting it would forget violations.
func (s *SQLite) NextHandler(ctx context.Context, tx *sql.Tx) error {
	if _, err := tx.ExecContext(ctx, "RELEASE "+savepoint+"; SAVEPOINT "+savepoint); err != nil {
		return err
	}
	var deferred bool
	if err := tx.QueryRowContext(ctx, "PRAGMA defer_foreign_keys").Scan(&deferred); err != nil {
		return err
	}
	if deferred {
		return errors.New("inbox: a handler has deferred foreign keys")
	}
	return nil
}
