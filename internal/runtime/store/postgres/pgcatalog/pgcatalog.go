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
// "own_function" the oid and the name of each of its functions. A missing one has no oid.
func list[Row any](
	ctx context.Context, store eventstore.Postgres, query string,
) (rows []Row, _ error) {
	tables, functions := namesOf(store)
	text, err := store.QuerySchema(ctx,
		withOwn("$1", "$2")+" SELECT coalesce(json_agg(r), '[]')::text FROM ("+query+") AS r",
		tables, functions)
	if err == nil {
		err = json.Unmarshal([]byte(text), &rows)
	}
	if err != nil {
		return nil, fmt.Errorf("read the database's catalogue: %w", err)
	}
	return rows, nil
}

// namesOf returns the names of the store's tables and functions as JSON.
func namesOf(store eventstore.Postgres) (tables, functions string) {
	encode := func(names []string) string {
		text, _ := json.Marshal(names) // cannot fail on strings
		return string(text)
	}
	return encode(store.SchemaTables()), encode(store.SchemaFunctions())
}

// withOwn returns the WITH clause of list, given SQL expressions for the results of namesOf.
func withOwn(tables, functions string) string {
	return `WITH own AS (SELECT to_regclass(name)::oid AS oid
			FROM json_array_elements_text(` + tables + `::text::json) AS name
		), own_function AS (SELECT to_regproc(qualified)::oid AS oid, qualified
			FROM json_array_elements_text(` + functions + `::text::json) AS qualified)`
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
