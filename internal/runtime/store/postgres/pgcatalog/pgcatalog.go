// Package pgcatalog examines a PostgreSQL store's tables through the server's own catalogue, so
// that a new table or sequence is covered without being added to a list.
package pgcatalog

import (
	"context"
	"encoding/json"
	"fmt"
)

// Store is a generated PostgreSQL store. MySQL and SQLite keep each counter with its table.
type Store interface {
	// SchemaTables returns the quoted names of the tables and views in schema.sql.
	SchemaTables() []string
	// SchemaFunctions returns the quoted names of the functions in schema.sql.
	SchemaFunctions() []string
	// QuerySchema runs a statement that returns one text.
	QuerySchema(ctx context.Context, statement string, args ...any) (string, error)
}

// list returns the rows of a query, in which "own" has the oid of each of the store's tables, and
// "own_function" that of each of its functions.
func list[Row any](ctx context.Context, store Store, query string) (rows []Row, _ error) {
	tables, _ := json.Marshal(store.SchemaTables()) // cannot fail on strings
	functions, _ := json.Marshal(store.SchemaFunctions())
	text, err := store.QuerySchema(ctx, `WITH own AS (
		SELECT to_regclass(name)::oid AS oid FROM json_array_elements_text($1::text::json) AS name
		), own_function AS (
		SELECT to_regproc(name)::oid AS oid FROM json_array_elements_text($2::text::json) AS name)
		SELECT coalesce(json_agg(r), '[]')::text FROM (`+query+`) AS r`,
		string(tables), string(functions))
	if err == nil {
		err = json.Unmarshal([]byte(text), &rows)
	}
	if err != nil {
		return nil, fmt.Errorf("read the database's catalogue: %w", err)
	}
	return rows, nil
}
