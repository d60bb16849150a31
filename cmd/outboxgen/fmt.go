package main

import (
	"context"
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/outboxgen/outboxgen/gen/layout"
	"github.com/outboxgen/outboxgen/gen/output"
	"github.com/outboxgen/outboxgen/gen/source"
)

const fmtHelp = `
Formats the catalogue FILE (default outbox.yaml) and the files it includes: two-space indentation,
one space after a colon or comma, and no consecutive blank lines. Comments and key order are
preserved, and so are Prettier's spaces inside braces. With DIR/..., it formats every catalogue in
and below DIR. If FILE is -, it reads standard input and writes standard output.
`

func newFmtCommand(env Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "fmt [FLAGS] [FILE]",
		Short: "Format a catalogue",
		Long:  fmtHelp,
		Args:  atMost(1),
	}
	check := cmd.Flags().Bool("check", false, "write nothing; exit with 1 if the file would change")
	c := newReader(env, cmd)

	return withAction(cmd, func(ctx context.Context, args []string) (int, error) {
		if len(args) > 0 && args[0] == "-" {
			return c.formatInput()
		}
		return c.each(ctx, args, !*check,
			func(s *session) (int, error) { return s.formatFiles(ctx, *check) })
	})
}

func (c *compile) formatInput() (int, error) {
	data, err := io.ReadAll(io.LimitReader(c.env.Stdin, output.MaxBytes))
	if err != nil {
		return exitFailed, err
	}
	formatted, code, err := c.formatted("standard input", data)
	if formatted != nil {
		_, err = c.env.Stdout.Write(formatted)
	}
	if err != nil {
		return exitFailed, err
	}
	return code, nil
}

// formatFiles formats the catalogue and what it includes. If one cannot be read, it writes none.
func (s *session) formatFiles(ctx context.Context, check bool) (int, error) {
	text, err := s.read()
	if err != nil {
		return exitFailed, err
	}
	var plan output.Plan
	failed := exitOK
	for _, name := range append([]string{filepath.Base(s.path)}, text.Included...) {
		formatted, code, err := s.formatted(s.Display(name), text.Files[s.Display(name)])
		if err != nil {
			return code, err
		}
		failed = max(failed, code)
		if !output.Same(formatted, text.Files[s.Display(name)]) { // The encoding does not count.
			plan.Files = append(plan.Files, output.File{Path: name, Data: formatted})
		}
	}
	if failed != exitOK {
		return failed, nil
	}
	changes, err := output.Compare(s.Dir, plan)
	switch {
	case err != nil:
		return exitFailed, err
	case len(changes.Write) == 0:
		return exitOK, nil
	case check:
		for _, w := range changes.Write {
			fmt.Fprintf(s.env.Stderr, "%s:%d: not formatted: run \"outboxgen fmt%s\"\n",
				s.Display(w.Path), w.Line(), layout.FileArgument(s.file))
		}
		return exitProblems, nil
	}
	if err := changes.Apply(ctx, s.Dir); err != nil {
		return exitFailed, err
	}
	for _, w := range changes.Write {
		fmt.Fprintln(s.progress(), "wrote", s.Display(w.Path))
	}
	return exitOK, nil
}

// formatted returns a file's formatted text and an exit code. If the file cannot be parsed, it
// reports the diagnostics and returns nil.
func (c *compile) formatted(file string, data []byte) ([]byte, int, error) {
	formatted, list := source.Format(file, data)
	if formatted != nil {
		return formatted, exitOK, nil
	}
	if err := c.report(list, map[string][]byte{file: data}); err != nil {
		return nil, exitFailed, err
	}
	return nil, exitProblems, nil
}
