package scaffold

import (
	"cmp"
	"context"
	"io"
	"path/filepath"
	"slices"

	"github.com/outboxgen/outboxgen/gen/layout"
	"github.com/outboxgen/outboxgen/gen/modules"
	"github.com/outboxgen/outboxgen/gen/output"
)

const toolPath = modules.Root + "/cmd/outboxgen"

const exampleIgnore = "# The example's SQLite database\n/*.db\n/*.db-shm\n/*.db-wal\n"

// SetExampleDefaults chooses the migrations that the example applies, and SQLite unless a flag has
// chosen another database. Call it before Detect.
func (s *Settings) SetExampleDefaults() {
	s.Migrations = "db/migrations"
	s.Format = "plain"
	if s.Driver == "pgx" {
		s.Engine = cmp.Or(s.Engine, "postgresql")
	}
	s.Engine = cmp.Or(s.Engine, "sqlite")
}

// example returns the example's files for the catalogue's directory.
func (s Settings) example(ctx context.Context, home string) (Result, error) {
	files, err := s.renderExample()
	if err != nil {
		return Result{}, err
	}
	r := Result{Files: files}
	if needs := requirementsOf(ctx, home, files); needs.upgrade() != "" {
		r.Advice = needs.notes() + "Run: " + needs.upgrade() + "go mod tidy\n"
	}

	switch {
	case s.Engine != "sqlite":
	case layout.Exists(filepath.Join(home, ".gitignore")):
		r.Advice += "Add these lines to .gitignore:\n" + exampleIgnore
	default:
		r.Files = append(r.Files, output.Write{Path: ".gitignore", Data: []byte(exampleIgnore)})
	}
	return r, nil
}

// renderExample returns an example program and its tests, which use plain migrations and, by
// default, SQLite.
func (s Settings) renderExample() ([]output.Write, error) {
	s.Engine = cmp.Or(s.Engine, "sqlite")
	var files []output.Write
	for _, name := range []string{"main.go", "main_test.go"} {
		code, err := s.renderGo(name+".tmpl", s)
		if err != nil {
			return nil, err
		}
		files = append(files, output.Write{Path: name, Data: code})
	}
	tables, err := s.render("orders.sql.tmpl")
	return append(files, output.Write{Path: "db/migrations/00001_orders.sql", Data: tables}), err
}

// exampleServers holds, by engine, the module that gives the example's tests a server, and a sample
// address.
var exampleServers = map[string]struct{ module, url string }{
	"postgresql": {"postgrestest", "postgres://user:password@127.0.0.1/name"},
	"mysql":      {"mysqltest", "user:password@tcp(127.0.0.1:3306)/name"},
}

// FetchExample fetches the dependencies of the example in dir, once its code has been generated.
// It returns the steps that remain for the user. The go command prints its errors to stderr.
func (s Settings) FetchExample(ctx context.Context, dir string, stderr io.Writer) string {
	var steps string
	var needed []string
	if server, ok := exampleServers[s.Engine]; ok {
		needed = append(needed, modules.Root+"/runtime/outboxtest/"+server.module)
		steps = "  export DATABASE_URL='" + server.url + "'\n"
	}
	if install := toolStep(dir); install != "" || !modules.Fetch(ctx, dir, needed, stderr) {
		steps = "  " + install + "go mod tidy\n" + steps
	}
	return "\nNext:\n" + steps + "  go run .    (until Ctrl-C)\n  go test .\n"
}

// toolStep returns the start of a command line that adds outboxgen to the module around dir, or ""
// if the module already has it.
func toolStep(dir string) string {
	if slices.Contains(modules.Around(dir).Tools, toolPath) {
		return ""
	}
	return "go get -tool " + toolPath + " && "
}
