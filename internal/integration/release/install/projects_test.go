//go:build unix && servers

package install_test

import (
	"archive/zip"
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/builddir"
	"github.com/outboxgen/outboxgen/internal/testutil/executable"
)

// today is the checkout that is being tested.
const today = "../../../.."

// archives is the directory of the archives that scripts/freeze.sh writes. Each holds a release's
// projects, with their catalogues, locks, migrations and database dumps.
const archives = "../testdata/"

// drivers gives the database/sql driver with which the tests open the database of each project.
var drivers = map[string]string{
	"postgresql": "pgx", "databasesql": "pgx", "mysql": "mysql", "sqlite": "sqlite",
}

// userModule returns an empty module that takes outboxgen from a checkout. Its path is outside
// ours, so it cannot import our internal packages.
func userModule(t *testing.T, checkout string) shell {
	dir := builddir.New(t)
	m := shell{dir, []string{"GOWORK=" + dir + "/go.work", goFlags("-buildvcs=false")}}
	m.write(t, "go.mod", "module shop.example/shop\n\ngo 1.27.0\n")
	m.use(t, checkout)
	return m
}

var workspaceModule = regexp.MustCompile(`(?m)^\t\.\S*$`)

// use makes a module take all outboxgen modules from a checkout, as go get of that commit would.
// The module joins the checkout's workspace, whose packages are already in the build cache.
func (s shell) use(t *testing.T, checkout string) {
	top, err := filepath.Abs(checkout)
	check(t, err)
	from := shell{dir: top}

	workspace := workspaceModule.ReplaceAllStringFunc(from.read(t, "go.work"),
		func(dir string) string { return fmt.Sprintf("\t%q", filepath.Join(top, dir[1:])) })
	s.write(t, "go.work", workspace)
	s.write(t, "go.work.sum", from.read(t, "go.work.sum"))
	s.run(t, "go", "work", "use", ".") // also raises an earlier release's version of Go
}

// generator returns the path of a checkout's outboxgen command.
func generator(t *testing.T, checkout string) string {
	return executable.Outboxgen(t, checkout+"/internal/integration")
}

// unpack returns a module with the projects of an archive.
func unpack(t *testing.T, archive string) shell {
	files, err := zip.OpenReader(archives + archive + ".zip")
	check(t, err)
	defer files.Close()

	m := userModule(t, today)
	check(t, os.CopyFS(m.dir, files))
	return m
}

// writeProject copies a program from testdata, and adapts it to the project's engine and driver.
func (s shell) writeProject(t *testing.T, program, project, settings string) {
	files, _ := filepath.Glob("testdata/" + program + "/*.go")
	for _, file := range files {
		code := strings.ReplaceAll(shell{}.read(t, file), "PROJECT", project)
		s.write(t, project+"/"+filepath.Base(file), code)
	}
	s.write(t, project+"/driver.go", shell{}.read(t, "testdata/drivers/"+project+".go"))
	s.write(t, project+"/outbox.yaml", catalogueFor(t, program, project, settings))
}

// catalogueFor returns a program's catalogue for a project, with further settings of its database.
func catalogueFor(t *testing.T, program, project, settings string) string {
	engine := strings.Replace(project, "databasesql", "postgresql, driver: database/sql", 1)
	text := shell{}.read(t, "testdata/"+program+"/outbox.yaml")
	return strings.Replace(text, "ENGINE", engine+settings, 1)
}

// debeziumCatalogue returns the catalogue of testdata/released with Debezium in place of the relay.
func debeziumCatalogue(t *testing.T) string {
	return strings.Replace(catalogueFor(t, "released", "postgresql", ""),
		"relay: {", "relay: {mode: debezium, ", 1)
}

// regenerate runs a generator on an existing project, and returns the migrations that it adds. It
// fails the test if an existing migration changes.
func (s shell) regenerate(t *testing.T, tool, project string) (added []string) {
	t.Helper()
	before := s.migrationTexts(t, project)
	s.run(t, tool, "generate", project+"/outbox.yaml")

	after := s.migrationTexts(t, project)
	for name, text := range before {
		if after[name] != text {
			t.Fatalf("generate changed or removed the migration %s", name)
		}
	}
	return slices.DeleteFunc(s.migrations(project),
		func(file string) bool { return before[unnumbered(file)] != "" })
}

// migrationTexts returns the contents of a project's migrations by their unnumbered names.
func (s shell) migrationTexts(t *testing.T, project string) map[string]string {
	texts := map[string]string{}
	for _, file := range s.migrations(project) {
		texts[unnumbered(file)] = shell{}.read(t, file)
	}
	return texts
}

// unnumbered returns the name of a migration without its number, which can change when generate
// inserts the bridge from the unversioned tables.
func unnumbered(file string) string {
	_, name, _ := strings.Cut(filepath.Base(file), "_")
	return name
}

func (s shell) migrations(project string) []string {
	files, _ := filepath.Glob(filepath.Join(s.dir, project, "migrations/*.sql"))
	return files
}

// newDatabase returns a new database for a project, in which the SQL files have run.
func newDatabase(t *testing.T, project string, files ...string) (db *sql.DB, url string) {
	switch drivers[project] {
	case "pgx":
		url = postgresenv.New(t).URL
	case "mysql":
		url = mysqlenv.Shared(t, mysqlenv.MariaDB).New(t).With("multiStatements=true")
	default:
		url = "file:" + t.TempDir() + "/test.db?_txlock=immediate&_pragma=busy_timeout(60000)" +
			"&_pragma=journal_mode(wal)&_pragma=synchronous(full)"
	}
	db, err := sql.Open(drivers[project], url)
	check(t, err)
	t.Cleanup(func() { _ = db.Close() })

	for _, file := range files {
		execute(t, db, shell{}.read(t, file))
	}
	return db, url
}

func execute(t *testing.T, db *sql.DB, statements string) {
	t.Helper()
	_, err := db.ExecContext(t.Context(), statements)
	check(t, err)
}

// readRows returns a query's column names, and each of its rows as text.
func readRows(t *testing.T, db *sql.DB, query string) (columns, lines []string) {
	t.Helper()
	rows, err := db.QueryContext(t.Context(), query)
	check(t, err)
	defer rows.Close()
	columns, err = rows.Columns()
	check(t, err)

	values, targets := make([]sql.NullString, len(columns)), make([]any, len(columns))
	for i := range values {
		targets[i] = &values[i]
	}
	for rows.Next() {
		check(t, rows.Scan(targets...))
		fields := make([]string, len(values))
		for i, value := range values {
			fields[i] = value.String
			if !value.Valid {
				fields[i] = "NULL"
			}
		}
		lines = append(lines, strings.Join(fields, " "))
	}
	check(t, rows.Err())
	return columns, lines
}

func (s shell) link(t *testing.T, dir string) string { return s.linkPackage(t, "./"+dir) }

// linkPackage returns the executable of a package, which follows any build flags.
func (s shell) linkPackage(t *testing.T, args ...string) string {
	return executable.Build(t, s.dir, s.env, args...)
}
