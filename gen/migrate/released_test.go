package migrate_test

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// frozen returns a project of internal/skew.
func frozen(t *testing.T, project string) *world {
	dir := "../../internal/skew/" + project + "/"
	read := func(name string) []byte {
		data, err := os.ReadFile(dir + name)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	c, problems := catalogue.Parse("outbox.yaml", read("outbox.yaml"))
	l, err := lock.Parse(read(lock.Name))
	if c == nil || err != nil {
		t.Fatal(problems, err)
	}
	w := newWorld(t, "")
	w.catalogue, w.known, w.database, w.combine = *c, l.Migrations, l.Model.Database, true
	w.catalogue.Database.Keep(catalogue.FeatureRetention)
	names, _ := filepath.Glob(dir + "migrations/*")
	for _, name := range names {
		name = "migrations/" + filepath.Base(name)
		w.put(name, string(read(name)))
	}
	return w
}

func TestReleasedStepsAreKeptAndRestoredByteForByte(t *testing.T) {
	t.Parallel()
	w := frozen(t, "generated3/postgresql")
	released := maps.Clone(w.disk)
	for range 2 {
		w.generate()
		w.wantStable()
		for name, f := range released {
			if string(w.disk[name].Data) != string(f.Data) {
				t.Errorf("%s differs", name)
			}
		}
		w.remove()
	}
}

func TestBridgeComesBetweenTheLegacyMigrationAndTheSteps(t *testing.T) {
	t.Parallel()
	for project, at := range map[string]int{"plain": 1, "prefixed": 1, "stuck": 2} {
		for _, lost := range []bool{false, true} {
			w := frozen(t, "generated0/"+project)
			path, text := w.first()
			before := w.known
			if lost {
				w.known = nil
			}
			w.generate()
			paths := w.paths()
			if string(w.disk[path].Data) != text || len(compat.Migrations(before, w.known)) > 0 ||
				!strings.Contains(paths[at], "bridge") ||
				!strings.Contains(paths[at+1], "outbox_2") {
				t.Errorf("%s, lock lost: %t: got %q", project, lost, paths)
			}
			w.wantStable()
			w.put(path, "DROP TABLE x;\n"+text).wantRule(diag.MigrationImmutable, "edited")
		}
	}
}

func TestBridgeIsOmittedIfTheTeamWroteOne(t *testing.T) {
	t.Parallel()
	w := frozen(t, "generated0/stuck")
	w.put("migrations/00002_orders.sql", "create table messaging.app_outbox_schema ();")
	if r := w.generate(); len(r.Stale) > 0 || strings.Contains(w.written(), "bridge") {
		t.Errorf("got\n%s", w.written())
	}
}
