package migrate_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/gen/sql"
)

// written returns the migrations that the lock lists, as feature, version and file.
func (w *world) written() string {
	var all []string
	for _, m := range w.known {
		all = append(all, fmt.Sprintf("%s %d %s", m.Feature, m.Version, m.File))
	}
	return strings.Join(all, "\n")
}

// numbered returns what written does if the migrations of the features have the numbers after
// first, and the next one.
func numbered(
	t *testing.T, first int, features ...catalogue.Feature,
) (written string, next int) {
	t.Helper()
	all, err := sql.Versions(catalogue.Database{Engine: "postgresql", Features: features})
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, newest := range all {
		for version := range newest.Version {
			lines = append(lines, fmt.Sprintf("%s %d db/%05d_outboxgen_%s_%d.sql",
				newest.Feature, version+1, first, newest.Feature, version+1))
			first++
		}
	}
	return strings.Join(lines, "\n"), first
}

func TestEachFeatureBringsItsMigrationsWhenItIsUsed(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "goose")
	w.generate()
	before := maps.Clone(w.disk)
	outbox, next := numbered(t, 1, catalogue.FeatureOutbox)
	w.put(fmt.Sprintf("db/%05d_orders.sql", next), "CREATE TABLE orders (id uuid PRIMARY KEY);\n")

	w.catalogue.Database.Features = catalogue.Features()
	w.generate()
	rest, _ := numbered(t, next+1, catalogue.Features()[1:]...)
	want := outbox + "\n" + rest
	if got := w.written(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	for path, f := range before {
		if string(w.disk[path].Data) != string(f.Data) {
			t.Errorf("%s was rewritten", path)
		}
	}

	// If the lock is lost, all of them are found, whatever they are called.
	known := w.written()
	for i, path := range []string{w.known[0].File, w.known[len(w.known)-1].File} {
		moved := fmt.Sprintf("db/%05d_moved.sql", 90-i)
		w.put(moved, string(w.disk[path].Data))
		delete(w.disk, path)
		known = strings.Replace(known, path, moved, 1)
	}
	w.known, w.database = nil, lock.Database{}
	files := len(w.disk)
	w.generate()
	if got := w.written(); got != known || len(w.disk) != files {
		t.Errorf("got\n%s\nwant\n%s", got, known)
	}
}

// If the lock is lost, nothing records the migrations of features that the catalogue no longer has.
func TestTheMigrationsOfAFeatureThatIsNotUsedAreNoStrangers(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "plain")
	w.catalogue.Database.Features = catalogue.Features()
	w.generate()
	files := len(w.disk)
	w.known, w.database = nil, lock.Database{}
	w.catalogue.Database.Features = []catalogue.Feature{catalogue.FeatureOutbox}
	w.generate()
	if got := w.written(); strings.Contains(got, "retention") || len(w.disk) != files {
		t.Errorf("got\n%s\nand %d files", got, len(w.disk))
	}
}

func TestAnEditedMigrationOfAFeatureIsRefused(t *testing.T) {
	t.Parallel()
	for _, lost := range []bool{false, true} {
		w := newWorld(t, "goose")
		w.catalogue.Database.Features = catalogue.Features()
		w.generate()
		for _, m := range w.known {
			text := string(w.disk[m.File].Data)
			w.put(m.File, strings.Replace(text, "Up\n", "Up\nDROP TABLE x;\n", 1))
			known := w.known
			if lost {
				w.known = nil
			}
			if d := w.wantRule(diag.MigrationImmutable); d.Pos.File != m.File {
				t.Errorf("lock lost: %t: got position %+v, want %s", lost, d.Pos, m.File)
			}
			w.known = known
			w.put(m.File, text)
		}
	}
}
