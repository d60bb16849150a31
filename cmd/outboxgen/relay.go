package main

import (
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/outboxgen/outboxgen/gen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/output"
)

// program holds the flags that describe a relay program.
type program struct {
	dir               string // relative to the catalogue
	broker, telemetry string
	stores            bool
}

// writeRelay writes the relay program for an existing catalogue.
func writeRelay(ctx context.Context, env Env, file string, p program) error {
	at := absolute(env, file)
	data, err := output.ReadFile(at)
	if err != nil {
		return fmt.Errorf("--relay needs a catalogue: %s: %w", file, err)
	}
	text := catalogue.Read(file, data, os.DirFS(filepath.Dir(at)))
	s, err := gen.ScaffoldOf(text)
	if err != nil {
		return err
	}
	s.Stores, s.Telemetry = p.stores, p.telemetry
	importPath := func(dir string) (string, error) {
		return packagePath(filepath.Join(filepath.Dir(at), dir))
	}
	if s.Import, err = importPath(s.Dir); err != nil {
		return err
	}
	dir, broker := path.Clean(filepath.ToSlash(p.dir)), p.broker
	c, _ := text.Parse() // ScaffoldOf has reported any error
	switch {
	case c.Relay.Debezium && broker == "kafka":
		broker = "debezium"
	case c.Relay.Debezium != (broker == "debezium") && broker != "none":
		return fmt.Errorf("%s: relay.mode: debezium and --broker debezium need each other", file)
	}
	files, err := s.Program(dir, broker, output.DirFS(filepath.Dir(at)), importPath)
	if err != nil {
		return err
	}
	if err := create(ctx, env, file, files); err != nil {
		return err
	}
	for _, f := range files {
		fmt.Fprintln(env.Stdout, "wrote", f.Path)
	}
	needs := requirementsOf(ctx, filepath.Dir(at), files)
	fmt.Fprintf(env.Stdout, relaySteps, needs.notes(), needs.upgrade(), dir,
		instructions(files[0].Data))
	migrate := "Apply the migrations"
	if c.Migrations.Dir == "" {
		migrate = "Create outboxgen's tables with the migrate command"
	}
	for _, f := range files {
		switch path.Base(f.Path) {
		case "consumers.go", "jobs.go", "endpoints.go":
			fmt.Fprintf(env.Stdout, "Implement the handlers in %s.\n", f.Path)
		case "stores.go":
			if strings.Contains(string(f.Data), "func storeOf(") {
				fmt.Fprintf(env.Stdout, "Implement storeOf in %s.\n", f.Path)
			}
		case "migrate.go":
			migrate += " with the migrate command"
		}
	}
	fmt.Fprintln(env.Stdout, migrate+", then start the service with the run command.")
	return nil
}

const relaySteps = `%s
Next, fetch its dependencies and list its commands:
  %sgo mod tidy
  go run ./%s help
%s`

// instructions returns a program's package comment without its first paragraph.
func instructions(program []byte) string {
	comment, _, _ := strings.Cut(string(program), "package main\n")
	_, rest, _ := strings.Cut(comment, "\n//\n")
	return strings.NewReplacer("// ", "", "//\n", "\n").Replace(rest)
}
