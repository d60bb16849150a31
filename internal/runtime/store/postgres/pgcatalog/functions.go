package pgcatalog

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// Function is a maintenance function whose search path lacks the schema that holds the function.
type Function struct {
	Name   string
	Remedy string // the statement that corrects the path
}

// A function that starts its path with pg_catalog qualifies the names of its tables.
const misdirectedQuery = `SELECT p.proname AS name,
	format('ALTER FUNCTION %1$I.%2$I(interval) SET search_path = %1$I, pg_temp',
		n.nspname, p.proname) AS remedy
	FROM own JOIN pg_catalog.pg_class c ON c.oid = own.oid
	JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
	JOIN pg_catalog.pg_proc p ON p.pronamespace = n.oid
		AND p.proname = regexp_replace(c.relname, '_sent$', '_maintain')::name,
	unnest(p.proconfig) AS setting
	WHERE c.relname ~ '_sent$' AND setting LIKE 'search_path=%'
		AND setting NOT LIKE 'search_path=pg_catalog,%'
		AND quote_ident(n.nspname) <> ALL (string_to_array(split_part(setting, '=', 2), ', '))`

// MisdirectedFunctions returns the functions that still name the schema from which theirs was
// renamed or copied. It returns none for a store that is not a Store.
func MisdirectedFunctions(ctx context.Context, store eventstore.Postgres) ([]Function, error) {
	if store != nil {
		return list[Function](ctx, store, misdirectedQuery)
	}
	return nil, nil
}

// RepairFunctions corrects the results of MisdirectedFunctions.
func RepairFunctions(ctx context.Context, store eventstore.Postgres) error {
	all, err := MisdirectedFunctions(ctx, store)
	for _, f := range all {
		_, err := store.QuerySchema(ctx, f.Remedy)
		if err != nil && !errors.Is(err, sql.ErrNoRows) {
			return fmt.Errorf("the function %s: %w", f.Name, err)
		}
	}
	return err
}
