// Package storequeries gives tests the statements that the store of a fixture runs.
package storequeries

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/sql"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/tables"
)

func databaseOf(t testing.TB, dir string) catalogue.Database {
	t.Helper()
	file := filepath.Join(dir, "outbox.yaml")
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	c, problems := catalogue.Parse(file, data)
	if c == nil {
		t.Fatal(problems)
	}
	return c.Database
}

// Of returns the SQL that sqlc reads for each query of the catalogue in dir, by name.
func Of(t testing.TB, dir string) map[string]string {
	t.Helper()
	all, err := sql.Queries(databaseOf(t, dir))
	if err != nil {
		t.Fatal(err)
	}
	texts := map[string]string{}
	for _, q := range all {
		texts[q.Name] = q.Text
	}
	return texts
}

// Postgres returns the runtime's statements for the PostgreSQL catalogue in dir. They cannot run
// the queries of the catalogue's own queries.sql.
func Postgres(t testing.TB, dir string) *queries.Statements {
	t.Helper()
	db := databaseOf(t, dir)
	var features tables.Features
	for _, f := range db.Features {
		if bit := slices.Index(tables.FeatureNames, string(f)); bit >= 0 {
			features |= 1 << bit
		}
	}
	return queries.NewStatements(sql.NamesOf(db), features, queries.Own{})
}

// Method returns the function that sqlc generated for a query. It looks in each of the given
// values of sqlc's type Queries, in order.
func Method(t testing.TB, name string, all ...any) reflect.Value {
	t.Helper()
	for _, q := range all {
		if method := reflect.ValueOf(q).MethodByName(name); method.IsValid() {
			return method
		}
	}
	t.Fatalf("there is no query %s", name)
	return reflect.Value{}
}
