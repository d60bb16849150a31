package innodb

import (
	"context"
	"database/sql"

	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/mysqlwatch"
)

// MayHaveSnapshot reports whether q may be a transaction above READ COMMITTED. The server does not
// reveal a transaction's level, so only that of the store's own is known.
func MayHaveSnapshot(q Querier) bool {
	if own := ownTxOf(q); own != nil {
		return own.isolation != readCommitted
	}
	_, isTx := q.(*sql.Tx)
	return isTx
}

// Latest runs statements without MariaDB's innodb_snapshot_isolation, which rolls a transaction
// back if it locks a row that is newer than its snapshot. Other statements keep that check.
type Latest struct{ Querier }

// Some later versions, from 11.0.0 to 11.4.1, lack the variable. They reject the statement and keep
// the transaction, so it is sent again without this prefix.
const ignoreSnapshot = mysqlwatch.IgnoreSnapshot

// ExecContext implements Querier.
func (l Latest) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	result, err := l.Querier.ExecContext(ctx, ignoreSnapshot+query, args...)
	if is(err, noVariable) {
		return l.Querier.ExecContext(ctx, query, args...)
	}
	return result, err
}

// QueryContext implements Querier.
func (l Latest) QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	rows, err := l.Querier.QueryContext(ctx, ignoreSnapshot+query, args...)
	if is(err, noVariable) {
		return l.Querier.QueryContext(ctx, query, args...)
	}
	return rows, err
}

// IsLocked reports whether a statement with NOWAIT found a locked row.
func IsLocked(err error) bool {
	const noWait = "3572" // MariaDB reports a timeout instead
	return is(err, lockTimeout, noWait)
}
