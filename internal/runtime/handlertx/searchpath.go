package handlertx

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"strings"
)

// Without database.schema, the store's statements find their tables by PostgreSQL's search path,
// which a handler may change. A driver saves the path before the first possible change, and runs
// each enqueue between EnterStorePath and LeaveStorePath.
var SavePath, _ = saveAndRestore("search_path")

// These statements switch to the saved search path and back, until the transaction ends.
// EnterStorePath selects no row if the path is already the saved one. LeaveStorePath must then not
// be sent.
const (
	EnterStorePath = `SELECT
	set_config('outboxgen.handler_path', current_setting('search_path'), true),
	set_config('search_path', substr(saved, 2), true)
FROM current_setting('outboxgen.saved.search_path', true) AS saved
WHERE saved NOT IN ('', '=' || current_setting('search_path'))`
	LeaveStorePath = `SELECT
	set_config('search_path', current_setting('outboxgen.handler_path'), true)`
)

// MayChangePath reports whether a handler's statement names the search path.
func MayChangePath(statement string) bool {
	return strings.Contains(statement, "search_path") || strings.Contains(statement, "SEARCH_PATH")
}

// Exec runs a statement without arguments, and returns the number of its rows.
type Exec func(ctx context.Context, statement string) (rows int64, err error)

// These functions are set by the packages pgxtx and pgsql, which this package must not import. Each
// returns an Exec for tx if that is the transaction of a handler on its driver, and the handler may
// have changed its search path. Otherwise it returns nil.
var PgxPathExec, SQLPathExec func(tx any) Exec

// UseStorePath prepares a caller's transaction for the store's statements. The caller must defer
// the result, and pass it the address of its own error. If a table is missing all the same, as in a
// transaction that is not a handler's, that error then names the remedy.
func UseStorePath(ctx context.Context, tx any) (end func(*error)) {
	exec := pathExecOf(tx)
	if exec == nil {
		return explainMissingTable
	}
	switched, enterErr := exec(ctx, EnterStorePath)
	if switched == 0 && enterErr == nil {
		return explainMissingTable
	}

	return func(err *error) {
		if enterErr != nil { // It has aborted the transaction, so it is the cause of any other.
			*err = enterErr
			return
		}
		_, leaveErr := exec(ctx, LeaveStorePath)
		*err = cmp.Or(*err, leaveErr)
	}
}

func pathExecOf(tx any) Exec {
	find := PgxPathExec
	if _, isSQL := tx.(*sql.Tx); isSQL {
		find = SQLPathExec
	}
	if find == nil {
		return nil
	}
	return find(tx)
}

func explainMissingTable(err *error) {
	const undefinedTable = "42P01"
	if *err != nil && SQLState(*err) == undefinedTable {
		*err = fmt.Errorf("%w; apply the migrations or, if the transaction has changed its search "+
			"path, keep the store's schema in that path or set database.schema", *err)
	}
}
