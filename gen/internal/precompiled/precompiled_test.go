package precompiled

import (
	"bytes"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/dialect"
	"github.com/outboxgen/outboxgen/gen/sql"
	"github.com/outboxgen/outboxgen/gen/sqlc"
)

func TestArchivesAreUpToDate(t *testing.T) {
	failing := sqlc.Command{Args: []string{"false"}, Timeout: time.Minute}
	for _, engine := range dialect.Engines() {
		old, _ := archives.ReadFile("archives/" + engine + ".txt")
		if _, err := Build(t.Context(), failing, engine, old); err != nil {
			t.Errorf("%s: the SQL has changed; run make generate (%v)", engine, err)
		}
	}
}

// variants returns a database for each combination of an engine's features, with default names.
func variants(engine string) (all []catalogue.Database) {
	for features := range AllFeatures(engine) + 1 {
		db := DatabaseWith(engine, features)
		db.Schema, db.Prefix, db.Prefixes = "", "", catalogue.Prefixes{}
		all = append(all, db)
	}
	return all
}

// The runtime replaces names in compiled text. That must equal rendering the templates with them.
func TestRenamedQueriesEqualRenderedOnes(t *testing.T) {
	for _, engine := range dialect.Engines() {
		from := DatabaseWith(engine, AllFeatures(engine))
		compiled, err := sql.Queries(from)
		if err != nil {
			t.Fatal(err)
		}

		for _, names := range []catalogue.Database{
			{},
			{Schema: "messaging", Prefix: "app_"},
			{Schema: "zqschema", Prefix: "zqjobs_", Prefixes: catalogue.Prefixes{Jobs: "zqinbox_"}},
		} {
			db := from
			db.Prefix, db.Prefixes = names.Prefix, names.Prefixes
			if from.Schema != "" {
				db.Schema = names.Schema
			}
			want, err := sql.Queries(db)
			rename, renameErr := sql.NamesOf(db).Renamer()
			if err != nil || renameErr != nil {
				t.Fatal(err, renameErr)
			}
			for i, q := range compiled {
				if got := rename(q.Text); got != want[i].Text {
					t.Errorf("%s, %+v: got\n%s\nwant\n%s", engine, names, got, want[i].Text)
				}
			}
		}
	}
}

func TestEveryVariantHasNoPlaceholders(t *testing.T) {
	for _, engine := range dialect.Engines() {
		for _, db := range variants(engine) {
			files, err := Files(db)
			if err != nil {
				t.Fatalf("%+v: %v", db, err)
			}
			for name, code := range files {
				if bytes.Contains(bytes.ToLower(code), []byte("zq")) {
					t.Errorf("%+v: %s contains a placeholder", db, name)
				}
			}
		}
	}
}
