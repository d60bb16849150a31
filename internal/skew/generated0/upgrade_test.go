//go:build servers

// The projects here come from commit 8041fb7b. That commit's code wrote the rows in dump.sql, whose
// keys name their states. The project "stuck" is "prefixed" after generate of release 573e03c0.
package generated0_test

import (
	"database/sql"
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/pressly/goose/v3"

	"github.com/outboxgen/outboxgen/internal/skew"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
)

const importPath = "github.com/outboxgen/outboxgen/internal/skew/generated0/prefixed"

func TestFrozenFilesAreUnchanged(t *testing.T) { skew.Unchanged(t, ".") }

func TestUnversionedServiceUpgrades(t *testing.T) {
	service := build(t, skew.Regenerate(t, os.DirFS("prefixed"), importPath))
	for _, name := range []string{"prefixed", "stuck"} {
		t.Run(name, func(t *testing.T) {
			project := skew.Regenerate(t, os.DirFS(name), importPath)
			equal(t, skew.Regenerate(t, project, importPath), project)
			url := postgresenv.New(t).URL
			db := must(sql.Open("pgx", url))
			defer db.Close()
			must(db.Exec(string(must(os.ReadFile("prefixed/dump.sql")))))
			must(db.Exec(`GRANT SELECT ON messaging.app_outbox_status TO pg_monitor;
				GRANT UPDATE ON messaging.app_outbox_shard TO pg_monitor`))
			migrateKeepingRows(t, db, project)
			_, rights := skew.Rows(t, db, `SELECT
				has_table_privilege(r, 'messaging.app_outbox_status', 'SELECT'),
				has_function_privilege(r, 'messaging.app_outbox_maintain(interval)', 'EXECUTE')
				FROM unnest(ARRAY['pg_monitor', 'public']) AS r`)
			equal(t, rights, []string{"false false", "true true"})

			// The lease and the retries must lie in the past, whatever this machine's clock says.
			must(db.Exec(`UPDATE messaging.app_outbox_relay SET expires_at = 'epoch';
				UPDATE messaging.app_outbox SET available_at = 'epoch' WHERE attempts > 0`))
			cmd := exec.CommandContext(t.Context(), service, url)
			cmd.Stderr = t.Output()
			effects := map[string]string{}
			for line := range strings.Lines(string(must(cmd.Output()))) {
				key, effect, _ := strings.Cut(strings.TrimSpace(line), " ")
				effects[key] += effect
			}
			equal(t, effects, map[string]string{
				"pending": "1", "retrying": "1234", "interrupted": "1", "dead": "1",
				"applied": "duplicate",
			})
		})
	}
}

func TestDeprecatedNamesYieldToHandWrittenOnes(t *testing.T) {
	project := skew.Regenerate(t, os.DirFS("prefixed"), importPath)
	project["events/own.go"] = &fstest.MapFile{Data: []byte("package events\nfunc Enqueue() {}\n")}
	text := string(skew.Regenerate(t, project, importPath)["events/deprecated.gen.go"].Data)
	if strings.Contains(text, "func Enqueue(") || !strings.Contains(text, "func EnqueueThing") {
		t.Errorf("want every deprecated function except Enqueue, got:\n%s", text)
	}
}

func TestDeprecatedNamesOmitExternalEvents(t *testing.T) {
	project := skew.Regenerate(t, os.DirFS("prefixed"), importPath)
	file := project["outbox.yaml"]
	file.Data = []byte(strings.Replace(string(file.Data), "\nevents:\n", `
events:
  parcel.shipped@1: {doc: Shipped., topic: parcels, external: true, payload: {parcel: string}}
`, 1))
	project = skew.Regenerate(t, project, importPath)
	if project["events/parcel_shipped_v1.gen.go"] == nil {
		t.Fatal("the external event was not generated")
	}
	if text := string(project["events/deprecated.gen.go"].Data); strings.Contains(text, "Parcel") {
		t.Errorf("want no functions for the external event, got:\n%s", text)
	}
}

// migrateKeepingRows migrates up, down and up again.
func migrateKeepingRows(t *testing.T, db *sql.DB, project fs.FS) {
	before := map[string][]string{}
	for _, table := range strings.Fields("outbox outbox_dead outbox_sent outbox_shard inbox") {
		from := " FROM messaging.app_" + table
		columns, rows := skew.Rows(t, db, "SELECT *"+from)
		before["SELECT "+strings.Join(columns, ", ")+from] = rows
	}
	compare := func(begun string) {
		for query, want := range before {
			_, got := skew.Rows(t, db, strings.Replace(query, "begun", begun, 1))
			equal(t, got, want)
		}
	}
	// The dump already contains the first migration.
	tool := must(goose.NewProvider(goose.DialectPostgres, db, must(fs.Sub(project, "migrations")),
		goose.WithExcludeVersions([]int64{1})))
	must(tool.Up(t.Context()))
	compare("interrupted")
	must(tool.DownTo(t.Context(), 0))
	compare("begun")
	must(tool.Up(t.Context()))
}

// build compiles the hand-written service against a regenerated project.
func build(t *testing.T, project fstest.MapFS) string {
	dir, replace := t.TempDir(), map[string]string{}
	must(0, os.CopyFS(dir, project))
	for name := range project {
		replace[filepath.Join("prefixed", name)] = filepath.Join(dir, name)
	}
	overlay, binary := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "service.exe")
	must(0, os.WriteFile(overlay, must(json.Marshal(map[string]any{"Replace": replace})), 0o644))
	cmd := exec.Command("go", "build", "-buildvcs=false", "-overlay", overlay, "-o", binary,
		"./testdata/service")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return binary
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
