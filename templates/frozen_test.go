package templates_test

import (
	"bytes"
	"crypto/sha256"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/dialect"
	"github.com/outboxgen/outboxgen/gen/sql"
)

var update = flag.Bool("update", false, "add new migrations to "+sums)

// sums has a line for each direction of each migration, with the hash of its statements.
const sums = "migrations.sha256"

// TestReleasedMigrationsAreFrozen checks that no migration's statements change, because databases
// have run them. A change to the tables is the next version of their feature. Comments may be
// reworded, since generate leaves existing files alone. To change a migration that was never
// released, delete its lines first.
func TestReleasedMigrationsAreFrozen(t *testing.T) {
	t.Parallel()
	frozen := map[string]string{}
	for line := range strings.Lines(readFile(t, sums)) {
		sum, name, _ := strings.Cut(strings.TrimSpace(line), "  ")
		frozen[name] = sum
	}

	var all strings.Builder
	statements := allStatements(t)
	for _, name := range slices.Sorted(maps.Keys(statements)) {
		sum := fmt.Sprintf("%x", sha256.Sum256(statements[name]))
		switch {
		case frozen[name] == "" && !*update:
			t.Errorf("%s is new: go test ./templates -update freezes it", name)
		case frozen[name] != "" && frozen[name] != sum:
			t.Errorf("%s was changed after it was released: undo that, and add the next version "+
				"of its feature; if it was not released, delete its line in %s, "+
				"and go test ./templates -update", name, sums)
		}
		fmt.Fprintf(&all, "%s  %s\n", sum, name)
		delete(frozen, name)
	}
	for name := range frozen {
		t.Errorf("%s was released, and is gone", name)
	}

	if *update && !t.Failed() {
		if err := os.WriteFile(sums, []byte(all.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// allStatements returns the statements of every migration under a name such as sqlite/jobs_2.up.
// It renders the templates, so a comment cannot hide the effect of a template action.
func allStatements(t *testing.T) map[string][]byte {
	t.Helper()
	all := map[string][]byte{}
	for _, engine := range dialect.Engines() {
		db := catalogue.Database{Engine: engine, Prefix: "shop_", Features: catalogue.Features()}
		schemas := []string{""}
		if engine == "postgresql" {
			db.Features = slices.Concat(db.Features, []catalogue.Feature{"legacy", "bridge"})
			schemas = append(schemas, "messaging")
		}
		migrations, err := sql.Migrations(db)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range slices.Concat(migrations, sql.Snapshots(db)) {
			name := engine + "/" + m.ID()
			for _, db.Schema = range schemas {
				for _, marks := range []sql.Statement{{}, {Begin: "-- +begin", End: "-- +end"}} {
					up, down := statementsOf(t, m, db, marks)
					all[name+".up"] = append(all[name+".up"], up...)
					all[name+".down"] = append(all[name+".down"], down...)
				}
			}
		}
	}
	return all
}

// statementsOf returns both directions of a migration, with their locks and their guard.
func statementsOf(
	t *testing.T, m sql.Migration, db catalogue.Database, marks sql.Statement,
) (up, down []byte) {
	t.Helper()
	must := func(text []byte, err error) []byte {
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	lockUp, lockDown, err := m.Locks(db, marks)
	text := must(m.Up(db, "shop", marks))
	up = withoutComments(slices.Concat(must(lockUp, err), text))
	down = withoutComments(slices.Concat(lockDown, must(m.Guard(db)), must(m.Down(db, marks))))

	// The hash in a team's lock depends on whether the up statements begin with a comment, so that
	// must not change either.
	return fmt.Append(up, bytes.HasPrefix(text, []byte("--"))), down
}

var (
	// token matches quoted text, a line comment, or any other character.
	token = regexp.MustCompile("'[^']*'|\"[^\"]*\"|`[^`]*`|--.*|(?s:.)")
	// directive matches the comments that a migration tool or sqlc obeys.
	directive = regexp.MustCompile(`^--\s*(\+|-|(atlas|migrate|name):)`)
)

// withoutComments replaces each run of white space and line comments with one space. It keeps
// quoted text, directives and block comments, which MySQL may execute. The body of a function
// counts as SQL, so its comments are removed too.
func withoutComments(text []byte) []byte {
	var out []byte
	for _, word := range token.FindAll(text, -1) {
		isComment := bytes.HasPrefix(word, []byte("--")) && !directive.Match(word)
		if !isComment && len(bytes.TrimSpace(word)) > 0 {
			out = append(out, word...)
		} else if !bytes.HasSuffix(out, []byte(" ")) {
			out = append(out, ' ')
		}
	}
	return bytes.TrimSpace(out)
}

func TestOnlyCommentsForPeopleAreLeftOutOfTheHash(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"-- It's one.\nSELECT  1, -- two\n\t2;": "SELECT 1, 2;",
		"SELECT 'a  -- b', \"--\", `--`; -- c":  "SELECT 'a  -- b', \"--\", `--`;",
		"-- +goose Up\n-- atlas:txmode none\n":  "-- +goose Up -- atlas:txmode none",
		"/*! SET a = 1 */ COMMENT 'kept'":       "/*! SET a = 1 */ COMMENT 'kept'",
	} {
		if got := string(withoutComments([]byte(text))); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
