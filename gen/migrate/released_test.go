package migrate_test

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// releases holds an archive of each release's projects.
const releases = "../../internal/integration/release/testdata/"

func openArchive(t *testing.T, file string) fs.FS {
	archive, err := zip.OpenReader(file)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { archive.Close() })
	return archive
}

// loadUnversioned returns a project from before the tables had versions, with retention added.
func loadUnversioned(t *testing.T, name string) *world {
	project, _ := fs.Sub(openArchive(t, releases+"unversioned.zip"), name)
	w := load(t, project)
	w.catalogue.Database.Keep(catalogue.FeatureRetention)
	return w
}

// load returns a project that an earlier release generated.
func load(t *testing.T, project fs.FS) *world {
	read := func(name string) []byte {
		data, err := fs.ReadFile(project, name)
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
	for _, m := range w.known {
		w.catalogue.Database.Keep(m.Feature)
	}
	names, _ := fs.Glob(project, "migrations/*")
	for _, name := range names {
		w.put(name, string(read(name)))
	}
	return w
}

// releasedProjects returns the projects of release 0.1 and every later release.
func releasedProjects(t *testing.T) map[string]fs.FS {
	projects := map[string]fs.FS{}
	archives, err := filepath.Glob(releases + "v*.zip")
	if len(archives) == 0 {
		t.Fatal("no releases:", err)
	}
	for _, name := range archives {
		archive := openArchive(t, name)
		locks, _ := fs.Glob(archive, "*/"+lock.Name)
		for _, at := range locks {
			dir := path.Dir(at)
			projects[filepath.Base(name)+"/"+dir], _ = fs.Sub(archive, dir)
		}
	}
	return projects
}

func TestReleasedMigrationsAreKeptByteForByteAndCanBeRestored(t *testing.T) {
	t.Parallel()
	for name, project := range releasedProjects(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := load(t, project)
			files, known := maps.Clone(w.disk), w.known
			if r := w.generate(); len(r.Warnings) > 0 {
				t.Errorf("got warnings %v", r.Warnings)
			}
			for _, m := range known {
				if !slices.Contains(w.known, m) {
					t.Errorf("the lock has lost %+v", m)
				}
				if !bytes.Equal(w.disk[m.File].Data, files[m.File].Data) {
					t.Errorf("%s was rewritten", m.File)
				}
			}
			w.wantStable()

			// A restored file has today's comments.
			written := w.written()
			w.remove()
			w.generate()
			if w.written() != written || len(compat.Migrations(known, w.known)) > 0 {
				t.Errorf("restored %+v, want the files and statements of %+v", w.known, known)
			}
		})
	}
}

func TestBridgeComesBetweenTheLegacyMigrationAndTheSteps(t *testing.T) {
	t.Parallel()
	for project, at := range map[string]int{"plain": 1, "prefixed": 1, "stuck": 2} {
		for _, lost := range []bool{false, true} {
			w := loadUnversioned(t, project)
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
	w := loadUnversioned(t, "stuck")
	w.put("migrations/00002_orders.sql", "create table messaging.app_outbox_schema ();")
	if r := w.generate(); len(r.Stale) > 0 || strings.Contains(w.written(), "bridge") {
		t.Errorf("got\n%s", w.written())
	}
}
