// Package pgcatalog examines a PostgreSQL store's tables through the server's own catalogue, so
// that a new table or sequence is covered without being added to a list.
package pgcatalog

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// list returns the rows of a query, in which "own" has the oid of each of the store's tables, and
// "own_function" that of each of its functions.
func list[Row any](
	ctx context.Context, store eventstore.Postgres, query string,
) (rows []Row, _ error) {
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

// CheckServer returns an error that wraps eventstore.ErrUnusable if version, the result of the SQL
// function, belongs to a server that is known to lose events.
func CheckServer(version string) error {
	for mark, name := range map[string]string{"CockroachDB": "CockroachDB", "-YB-": "YugabyteDB"} {
		if strings.Contains(version, mark) {
			return fmt.Errorf("%w: %s is not supported, because the relay relies on PostgreSQL's "+
				"rules for sequences and snapshots: use PostgreSQL, with several stores if one "+
				"server is too small", eventstore.ErrImitation, name)
		}
	}
	return nil
}
