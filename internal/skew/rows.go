package skew

import (
	"database/sql"
	"fmt"
	"slices"
	"testing"
)

// Rows returns a query's column names, and its rows as sorted text.
func Rows(t *testing.T, db *sql.DB, query string) (columns, lines []string) {
	t.Helper()
	rows, err := db.QueryContext(t.Context(), query)
	check(t, err)
	defer rows.Close()
	columns, err = rows.Columns()
	check(t, err)
	values, targets := make([]any, len(columns)), make([]any, len(columns))
	for i := range values {
		targets[i] = &values[i]
	}
	for rows.Next() {
		check(t, rows.Scan(targets...))
		line := fmt.Sprintln(values...)
		lines = append(lines, line[:len(line)-1])
	}
	check(t, rows.Err())
	slices.Sort(lines)
	return columns, lines
}
