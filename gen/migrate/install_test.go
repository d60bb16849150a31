package migrate_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/gen/sql"
)

func installed(t *testing.T, format string, features ...catalogue.Feature) *world {
	w := newWorld(t, format)
	w.combine = true
	w.catalogue.Database.Features = append(w.catalogue.Database.Features, features...)
	w.generate()
	return w
}

// wantStable checks that generating again changes nothing, with and without the lock.
func (w *world) wantStable() {
	w.t.Helper()
	files, known := maps.Clone(w.disk), w.known
	for _, w.known = range [][]lock.Migration{known, nil} {
		if r := w.generate(); !slices.Equal(w.known, known) || len(r.Warnings) > 0 {
			w.t.Errorf("got %+v and warnings %v, want %+v", w.known, r.Warnings, known)
		}
		w.wantFiles(files)
	}
}

func TestInstallRecordsEveryStepInOneFile(t *testing.T) {
	t.Parallel()
	for _, engine := range []string{"postgresql", "sqlite"} {
		for _, format := range catalogue.MigrationFormats() {
			w := newWorld(t, format)
			w.catalogue.Database.Engine = engine
			w.catalogue.Database.Features = catalogue.Features()
			steps, err := w.plan()
			w.combine = true
			w.generate()
			if err != nil || len(compat.Migrations(steps.Known, w.known)) > 0 ||
				strings.Count(w.written(), "db/00001_outboxgen_install.") != len(steps.Known) {
				t.Errorf("%s, %s: got %v and\n%s", engine, format, err, w.written())
			}
			w.wantStable()
		}
	}
}

func TestInstallIsFollowedByLaterFeatures(t *testing.T) {
	t.Parallel()
	w := installed(t, "goose", catalogue.FeatureRetention)
	path, text := w.first()
	w.catalogue.Database.Keep(catalogue.FeatureInbox)
	w.generate()
	want, _ := numbered(t, 2, catalogue.FeatureInbox)
	if !strings.HasSuffix(w.written(), want) || string(w.disk[path].Data) != text {
		t.Errorf("got\n%s", w.written())
	}
	w.wantStable()
	files := maps.Clone(w.disk)
	delete(w.disk, path)
	w.generate()
	w.wantFiles(files)
}

func TestInstallOfAnOlderReleaseIsFollowedByLaterVersions(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "plain")
	w.combine, w.catalogue.Database.Features = true, catalogue.Features()
	all, _ := sql.Migrations(w.catalogue.Database)
	var text []byte
	for _, m := range slices.DeleteFunc(all, func(m sql.Migration) bool { return m.Version > 2 }) {
		up, _ := m.Up(w.catalogue.Database, w.catalogue.Service, sql.Statement{})
		text = append(text, up...)
	}
	w.put("db/00001_tables.sql", string(text)).generate()
	for _, m := range w.known {
		if (m.File == "db/00001_tables.sql") != (m.Version <= 2) {
			t.Errorf("got %+v", m)
		}
	}
	w.wantStable()
}

func TestInstallWithAnUnusedFeatureIsRecognisedWithoutTheLock(t *testing.T) {
	t.Parallel()
	w := installed(t, "goose", catalogue.FeatureInbox, catalogue.FeatureRetention)
	files, all := maps.Clone(w.disk), w.catalogue.Database.Features
	w.known = nil
	for _, w.catalogue.Database.Features = range [][]catalogue.Feature{{all[0], all[2]}, all} {
		w.generate()
		w.wantFiles(files)
	}
}

func TestInstallMayBeRenamedCommentedAndConverted(t *testing.T) {
	t.Parallel()
	for _, rewrite := range rewritten {
		w := installed(t, "goose")
		path, text := w.first()
		delete(w.disk, path)
		files := maps.Clone(w.put("db/7_tables.sql", rewrite(text)).disk)
		w.generate()
		w.wantFiles(files)
		w.wantStable()
	}
	w := installed(t, "goose")
	for _, format := range []string{"golang-migrate", "tern", "plain", "dbmate", "goose", "atlas"} {
		w.catalogue.Migrations.Format = format
		w.generate()
		w.wantFiles(installed(t, format).disk)
	}
}

func TestInstallIsProtectedLikeAStep(t *testing.T) {
	t.Parallel()
	w := installed(t, "goose")
	path, text := w.first()
	w.put(path, strings.Replace(text, "replays      integer", "replays bigint", 1))
	w.wantRule(diag.MigrationImmutable, "edited")
	w.known = nil
	w.wantRule(diag.MigrationImmutable, "not listed")

	steps, _, _ := generated(t, "goose")
	for _, again := range []string{text, string(steps.disk[steps.known[1].File].Data)} {
		installed(t, "goose").put("db/2_again.sql", again).wantRule(diag.MigrationDuplicate)
	}
	w = installed(t, "goose")
	w.catalogue.Service = "other"
	w.wantRule(diag.MigrationNeeded, "service")
	w.catalogue.Database.Prefix = "other_"
	w.wantRule(diag.TableSameName)
}
