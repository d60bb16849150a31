package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/layout"
	"github.com/outboxgen/outboxgen/gen/output"
	"github.com/outboxgen/outboxgen/gen/scaffold"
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
	s := scaffold.Settings{}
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
	broker := newChoice(scaffold.Brokers...)
	f.Var(broker, "broker", "the relay's `kind` of broker: "+strings.Join(scaffold.Brokers, ", "))
	telemetry := newChoice("all", "prometheus", "otlp", scaffold.None)
	f.Var(telemetry, "telemetry", "the relay's `exporters`: all, prometheus, otlp or none;\n"+
		"OTLP makes the module depend on gRPC")
	args, err := f.parse(args, 1)
	if err != nil {
		return exitFailed, err
	}
	file := layout.DefaultFile
	if len(args) > 0 {
		file = args[0]
	}
	if *relay != "" {
		p := scaffold.ProgramOptions{
			Dir: *relay, Broker: broker.value, Telemetry: telemetry.value, Stores: *stores,
		}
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
	if *sqlcFile != "" && *sqlcFile != scaffold.None {
		*sqlcFile = absolute(env, *sqlcFile)
	}
	if err := s.Detect(filepath.Dir(absolute(env, file)), *sqlcFile, env.Stdout); err != nil {
		return exitFailed, err
	}
	if err := writeScaffold(ctx, env, file, s, *example); err != nil {
		return exitFailed, fmt.Errorf("init: %w", err)
	}
	if *example {
		return prepareExample(ctx, env, file, s)
	}
	return exitOK, nil
}

// writeScaffold writes the catalogue and the example's files, all or none of them.
func writeScaffold(
	ctx context.Context, env Env, file string, s scaffold.Settings, withExample bool,
) error {
	r, err := s.Starter(ctx, absolute(env, file), withExample)
	if err != nil {
		return err
	}
	return create(ctx, env, file, r)
}

// writeRelay writes the relay program for an existing catalogue.
func writeRelay(ctx context.Context, env Env, file string, o scaffold.ProgramOptions) error {
	data, err := output.ReadFile(absolute(env, file))
	if err != nil {
		return fmt.Errorf("--relay needs a catalogue: %s: %w", file, err)
	}
	home := filepath.Dir(absolute(env, file))
	r, err := scaffold.NewProgram(ctx, catalogue.Read(file, data, os.DirFS(home)), home, o)
	if err != nil {
		return err
	}
	return create(ctx, env, file, r)
}

// prepareExample generates the example's code, fetches its dependencies and prints how to run it.
func prepareExample(ctx context.Context, env Env, file string, s scaffold.Settings) (int, error) {
	quiet := env
	quiet.Stdout = io.Discard
	if code, err := runGenerate(ctx, []string{file}, quiet); code != exitOK {
		return code, err
	}
	fmt.Fprintln(env.Stdout, "generated the code and migrations")
	fmt.Fprint(env.Stdout, s.FetchExample(ctx, filepath.Dir(absolute(env, file)), env.Stderr))
	return exitOK, nil
}

// create writes a scaffold into the directory of file, and prints its advice. None of the
// scaffold's files may exist yet.
func create(ctx context.Context, env Env, file string, r scaffold.Result) error {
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

	err = dir.Create(ctx, r.Files...)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%w; not overwritten", err)
	}
	if err != nil {
		return err
	}

	for _, f := range r.Files {
		fmt.Fprintln(env.Stdout, "wrote", dir.Display(f.Path))
	}
	fmt.Fprint(env.Stdout, r.Advice)
	return nil
}
