package handlertx

import (
	"cmp"
	"context"
	"fmt"
	"strings"
)

// Without database.schema, the store's statements find their tables by PostgreSQL's search path,
// which a handler may change. A driver that sees the handler's statements saves the path before the
// first such change, and runs each enqueue between EnterStorePath and LeaveStorePath.
var SavePath, _ = saveAndRestore("search_path")

// These statements switch to the saved search path and back, until the transaction ends.
const (
	EnterStorePath = `SELECT
	set_config('outboxgen.handler_path', current_setting('search_path'), true),
	set_config('search_path', coalesce(
		substr(nullif(current_setting('outboxgen.saved.search_path', true), ''), 2),
		current_setting('search_path')), true)`
	LeaveStorePath = `SELECT
	set_config('search_path', current_setting('outboxgen.handler_path'), true)`
)

// MayChangePath reports whether a handler's statement names the search path.
func MayChangePath(sql string) bool {
	return strings.Contains(sql, "search_path") || strings.Contains(sql, "SEARCH_PATH")
}

// PgxStorePath is set by package pgxtx, which this package must not import. If the handler that
// owns tx may have changed its search path, it enters the store's path and returns the function
// that leaves it. Otherwise it returns nil.
var PgxStorePath func(ctx context.Context, tx any) (leave func() error)

// UseStorePath prepares a caller's transaction for the store's statements. The caller must defer
// the result, and pass it the address of its own error. Where the path cannot be restored, as on
// database/sql, that error then names the remedy.
func UseStorePath(ctx context.Context, tx any) (end func(*error)) {
	if PgxStorePath == nil {
		return explainMissingTable
	}
	leave := PgxStorePath(ctx, tx)
	if leave == nil {
		return explainMissingTable
	}
	return func(err *error) { *err = cmp.Or(*err, leave()) }
}

func explainMissingTable(err *error) {
	const undefinedTable = "42P01"
	if *err != nil && SQLState(*err) == undefinedTable {
		*err = fmt.Errorf("%w; apply the migrations or, if the transaction has changed its search "+
			"path, keep the store's schema in that path or set database.schema", *err)
	}
}
