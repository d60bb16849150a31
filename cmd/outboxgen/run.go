package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
)

// The exit codes.
const (
	exitOK       = 0
	exitProblems = 1 // the catalogue has problems, or a command found what it looks for
	exitFailed   = 2 // the command could not do its work
)

// After a signal, the exit code is 128 plus its number: 130 for an interrupt, 143 for SIGTERM.

// Env is the process environment of a command.
type Env struct {
	Dir            string // the base of relative paths; "" for the working directory
	Stdin          io.Reader
	Stdout, Stderr io.Writer

	// visitFlag, if set, receives a command's flags when help is requested, and none is printed.
	visitFlag func(*flag.Flag)
}

// Do runs a command and returns its exit code.
func Do(ctx context.Context, args []string, env Env) int {
	if len(args) == 0 {
		_, _ = io.WriteString(env.Stderr, usage())
		return exitFailed
	}
	name, args := args[0], args[1:]
	switch name {
	case "help", "-h", "-help", "--help":
		return help(ctx, args, env)
	case "complete": // a hidden command, which the completion scripts call
		complete(ctx, args, env)
		return exitOK
	case "-version", "--version":
		name = "version"
	}
	c, ok := find(name)
	if !ok {
		fmt.Fprintf(env.Stderr,
			"outboxgen: unknown command %q%s\nRun \"outboxgen help\" for the commands.\n", name,
			didYouMean(name, commandNames()))
		return exitFailed
	}
	code, err := c.run(ctx, args, env)
	if errors.Is(err, flag.ErrHelp) {
		return exitOK
	}
	var signal interruption
	if errors.As(context.Cause(ctx), &signal) {
		return interrupted(env, signal, err)
	}
	if err != nil {
		fmt.Fprintf(env.Stderr, "outboxgen: %v\n", err)
		return code
	}
	return code
}

// failedIf returns exitFailed and err if err is not nil, and exitOK otherwise.
func failedIf(err error) (int, error) {
	if err != nil {
		return exitFailed, err
	}
	return exitOK, nil
}

// interrupted prints the outcome of a command that a signal has stopped, and returns the exit code.
// A command that had begun to move files into place has either moved them all or restored the old
// ones.
func interrupted(env Env, signal interruption, err error) int {
	done := ": nothing was changed"
	if err == nil {
		done = " after the work was complete"
	} else if !errors.Is(err, signal) {
		fmt.Fprintf(env.Stderr, "outboxgen: %v\n", err)
		done = ""
	}
	fmt.Fprintf(env.Stderr, "outboxgen: %v%s\n", signal, done)
	return signal.code()
}

// command is one of outboxgen's commands. run returns an exit code, and an error if the command
// could not do its work. It prints problems in the catalogue itself, as diagnostics.
type command struct {
	name, purpose string
	run           func(ctx context.Context, args []string, env Env) (int, error)
}

func commands() []command {
	return []command{
		{"init", "create a starter catalogue", runInit},
		{"generate", "generate code and migrations from a catalogue", runGenerate},
		{"check", "check that generated files are up to date", runCheck},
		{"renumber", "move new migrations after those of the base branch", runRenumber},
		{"restore", "bring back deployed migrations that a revert has deleted", runRestore},
		{"forget", "forget abandoned drafts that the base branch never had", runForget},
		{"update", "fetch imported events again", runUpdate},
		{"watch", "regenerate whenever the catalogue changes", runWatch},
		{"lint", "print all errors, warnings and hints", runLint},
		{"fmt", "format a catalogue", runFmt},
		{"breaking", "check for breaking changes", runBreaking},
		{"diff", "describe the changes to a catalogue", runDiff},
		{"retire", "list the obstacles to removing an event", runRetire},
		{"list", "list the events, types and consumers", runList},
		{"import", "convert JSON Schema, AsyncAPI, OpenAPI, Avro or Protobuf to a catalogue",
			runImport},
		{"export", "print the events as AsyncAPI, JSON Schema, Markdown, Avro or Protobuf",
			runExport},
		{"rules", "list the rules that catalogues must follow", runRules},
		{"explain", "describe a rule, with an example", runExplain},
		{"schema", "print the catalogue's JSON Schema, for editors", runSchema},
		{"sqlc-config", "print a sqlc.yaml for your own queries", runSQLCConfig},
		{"completion", "print a shell completion script", runCompletion},
		{"version", "print the version", runVersion},
	}
}

func commandNames() []string {
	var names []string
	for _, c := range commands() {
		names = append(names, c.name)
	}
	return names
}

func find(name string) (command, bool) {
	all := commands()
	i := slices.IndexFunc(all, func(c command) bool { return c.name == name })
	if i < 0 {
		return command{}, false
	}
	return all[i], true
}

func usage() string {
	var b strings.Builder
	b.WriteString(`outboxgen compiles an event catalogue (outbox.yaml) into the Go code, SQL and
migrations for a transactional outbox and idempotent consumers.

Usage: outboxgen COMMAND [FLAGS] [FILE]

`)
	for _, c := range commands() {
		fmt.Fprintf(&b, "  %-12s%s\n", c.name, c.purpose)
	}
	b.WriteString(`
Run "outboxgen help COMMAND" for a command's flags.

Exit codes:
  0      success
  1      the catalogue has problems, or check, breaking or retire found one
  2      the command could not run
  128+N  interrupted by signal N (130 for Ctrl-C)
`)
	return b.String()
}

func help(ctx context.Context, args []string, env Env) int {
	if len(args) == 0 {
		_, _ = io.WriteString(env.Stdout, usage())
		return exitOK
	}
	return Do(ctx, []string{args[0], "--help"}, env)
}
