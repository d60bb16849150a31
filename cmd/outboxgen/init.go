package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/outboxgen/outboxgen/gen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/layout"
	"github.com/outboxgen/outboxgen/gen/output"
)

const initHelp = `
Writes a starter catalogue to FILE (default outbox.yaml) and its go:generate directive, and prints
the next steps. It detects the module's database, migrations, sqlc configuration and ORM, and prints
what it found. Existing files are never overwritten.

With --example, it also writes a program that places an order and handles its event, with tests,
generates its code and fetches its dependencies. The program needs no broker, and uses SQLite unless
you pass --engine.

With --relay, it reads FILE and writes a program that runs the service's relay, its consumers and
the operator commands. Add --stores for a service on several databases or schemas.
`

func runInit(ctx context.Context, args []string, env Env) (int, error) {
	f := newFlags(env, "init [FLAGS] [FILE]", initHelp)
	s := gen.Scaffold{}
	f.StringVar(&s.Service, "service", "",
		"the service `name`, used as the source of events (default from go.mod)")
	f.StringVar(&s.Package, "package", "",
		"the `name` of the generated package; by default the last part of --dir")
	f.StringVar(&s.Dir, "dir", "internal/events",
		"the `directory` of the generated package, relative to the catalogue")
	f.StringVar(&s.Engine, "engine", "",
		"the database's `kind`, postgresql, mysql or sqlite; by default that of the module's\n"+
			"sqlc.yaml or driver, and sqlite if there is none")
	f.StringVar(&s.Driver, "driver", "",
		"the Go `API` for postgresql, pgx or database/sql; by default database/sql if the module\n"+
			"uses GORM, ent, bun, sqlx or only lib/pq")
	f.StringVar(&s.Migrations, "migrations", "",
		"the `directory` of the migrations, relative to the catalogue, or none for Store.Migrate")
	f.StringVar(&s.Format, "migration-format", "",
		"the `tool` that applies them: "+strings.Join(catalogue.MigrationFormats(), ", "))
	sqlcFile := f.String("sqlc-config", "", "the service's own sqlc configuration `file`, or none")
	example := f.Bool("example", false, "also write an example program that is ready to run")
	relay := f.String("relay", "",
		"write the relay program into this `directory`, such as cmd/outbox")
	stores := f.Bool("stores", false, "with --relay, run on several databases or schemas")
	broker := newChoice(gen.Brokers...)
	f.Var(broker, "broker", "the relay's `kind` of broker: "+strings.Join(gen.Brokers, ", "))
	telemetry := newChoice("all", "prometheus", "otlp", none)
	f.Var(telemetry, "telemetry", "the relay's `exporters`: all, prometheus, otlp or none;\n"+
		"OTLP makes the module depend on gRPC")
	args, err := f.parse(args, 1)
	if err != nil {
		return exitFailed, err
	}
	file := defaultFile
	if len(args) > 0 {
		file = args[0]
	}
	if *relay != "" {
		p := program{dir: *relay, broker: broker.value, telemetry: telemetry.value, stores: *stores}
		if err := writeRelay(ctx, env, file, p); err != nil {
			return exitFailed, fmt.Errorf("init: %w", err)
		}
		return exitOK, nil
	}
	if *stores {
		return exitFailed, errors.New("init: --stores needs --relay DIR")
	}
	if telemetry.value != "all" {
		return exitFailed, errors.New("init: --telemetry needs --relay DIR")
	}
	if *example {
		if s.Migrations+s.Format != "" {
			return exitFailed, errors.New("init: --example applies its own migrations; " +
				"omit --migrations and --migration-format")
		}
		s.Migrations = "db/migrations"
		if s.Driver == "pgx" {
			s.Engine = cmp.Or(s.Engine, "postgresql")
		}
		s.Engine, s.Format = cmp.Or(s.Engine, "sqlite"), "plain"
	}
	if err := setDefaults(env, &s, filepath.Dir(absolute(env, file)), *sqlcFile); err != nil {
		return exitFailed, err
	}
	if err := writeScaffold(ctx, env, file, s, *example); err != nil {
		return exitFailed, fmt.Errorf("init: %w", err)
	}
	if *example {
		return prepareExample(ctx, env, file, s.Engine)
	}
	return exitOK, nil
}

// writeScaffold writes the catalogue and the example's files, all or none of them.
func writeScaffold(
	ctx context.Context, env Env, file string, s gen.Scaffold, example bool,
) error {
	home := filepath.Dir(absolute(env, file))
	data, err := s.Catalogue()
	if err != nil {
		return err
	}
	for _, dir := range []string{s.Dir, s.Migrations} {
		if !contains(layout.Top(home), below(home, dir)) {
			return fmt.Errorf("%s is outside the repository or module", dir)
		}
	}
	if s.Import, err = packagePath(below(home, s.Dir)); err != nil {
		return err
	}
	files := append([]output.Write{{Path: filepath.Base(file), Data: data}},
		directiveFiles(absolute(env, file), below(home, s.Dir))...)
	if _, err := os.Stat(filepath.Join(home, schemaName)); err != nil {
		files = append(files, output.Write{Path: schemaName, Data: catalogue.Schema()})
	}
	var advice string
	if example {
		more, err := s.Example()
		if err != nil {
			return err
		}
		files = append(files, more...)
		if needs := requirementsOf(ctx, home, more); needs.upgrade() != "" {
			advice = needs.notes() + "Run: " + needs.upgrade() + "go mod tidy\n"
		}
		ignore := filepath.Join(home, ".gitignore")
		switch _, err := os.Lstat(ignore); {
		case s.Engine != "sqlite":
		case err == nil:
			advice += "Add these lines to .gitignore:\n" + exampleIgnore
		default:
			files = append(files, output.Write{Path: ".gitignore", Data: []byte(exampleIgnore)})
		}
	}
	if err := create(ctx, env, file, files); err != nil {
		return err
	}
	for _, f := range files {
		fmt.Fprintln(env.Stdout, "wrote", path.Join(filepath.ToSlash(filepath.Dir(file)), f.Path))
	}
	if !example {
		migrate := "Apply the new migration in " + s.Migrations + " with your own migrations."
		if s.Migrations == none {
			migrate = "Call Migrate on the generated Store when the service starts."
		}
		advice += fmt.Sprintf(nextSteps, s.Engine, fileArgument(filepath.Base(file)), s.Import,
			toolStep(home), filepath.Base(file), migrate)
	}
	fmt.Fprint(env.Stdout, advice)
	return nil
}

const exampleIgnore = "# The example's SQLite database\n/*.db\n/*.db-shm\n/*.db-wal\n"

const nextSteps = `
Next:
  1. Describe your events in the catalogue. It uses the database engine %[1]s.
  2. Generate the code and fetch its dependencies:
       %[4]sgo generate ./... && go mod tidy
  3. Commit the generated files, outboxgen.lock included, and import %[3]s.
  4. %[6]s

For AGENTS.md or CONTRIBUTING.md:
  %[5]s is the catalogue of this service's events. After changing it, run "go generate ./..." and
  commit everything that it writes. Never edit a file that says "Code generated by outboxgen", a
  migration that was committed, or outboxgen.lock. CONTRACT.md beside the generated code says what
  other services rely on; "go tool outboxgen breaking --against main%[2]s" says what a change breaks.
`

// fileArgument returns the argument that names a catalogue, which the default name does not need.
func fileArgument(file string) string {
	if file == defaultFile {
		return ""
	}
	return " " + file
}

// create writes files into the directory of file. None of them may exist yet.
func create(ctx context.Context, env Env, file string, files []output.Write) error {
	dir, err := openBeside(absolute(env, file), filepath.ToSlash(file))
	if err != nil {
		return fmt.Errorf("%s: %w", path.Dir(filepath.ToSlash(file)), output.Reason(err))
	}
	defer func() { _ = dir.Close() }()
	release, err := dir.Hold(ctx, true, func() {})
	if err != nil {
		return err
	}
	defer release()
	err = dir.Create(ctx, files...)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%w; not overwritten", err)
	}
	return err
}
