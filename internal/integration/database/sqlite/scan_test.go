package sqlite_test

import (
	"fmt"
	"testing"

	storequery "github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

func TestLaterRowsDoNotOverwriteEarlierOnes(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver)
		const text = `SELECT CAST(column1 AS BLOB) FROM (VALUES ('the longest'), ('short'), ('x'))`
		var column []byte
		rows, err := storequery.Many(t.Context(), w.pool, storequery.Bind(text), []any{&column},
			func() []byte { return column })
		w.must(err)
		if got, want := fmt.Sprintf("%q", rows), `["the longest" "short" "x"]`; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}
