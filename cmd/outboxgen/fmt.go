package main

import (
	"context"
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/outboxgen/outboxgen/gen/diag"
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

// formatInput prints the formatted text of standard input, or else its diagnostics.
func (c *compile) formatInput() (int, error) {
	const name = "standard input"
	data, err := io.ReadAll(io.LimitReader(c.env.Stdin, output.MaxBytes))
	if err != nil {
		return exitFailed, err
	}
	formatted, problems := source.Format(name, data)
	if formatted == nil {
		return c.reportResult(problems, map[string][]byte{name: data})
	}
	_, err = c.env.Stdout.Write(formatted)
	return failedIf(err)
}

// formatFiles formats the catalogue and what it includes. If one cannot be read, it writes none.
func (s *session) formatFiles(ctx context.Context, check bool) (int, error) {
	text, err := s.read()
	if err != nil {
		return exitFailed, err
	}

	var plan output.Plan
	var problems diag.List
	for _, name := range append([]string{filepath.Base(s.path)}, text.Included...) {
		before := text.Files[s.Display(name)] // already decoded, so the encoding is no change
		after, list := source.Format(s.Display(name), before)
		problems.Add(list...)
		if after == nil || output.Same(before, after) {
			continue
		}
		plan.Files = append(plan.Files, output.File{Path: name, Data: after})
		if check {
			w := output.Write{Old: before, Data: after}
			pos := diag.Pos{File: s.Display(name), Line: w.Line()}
			problems.Add(diag.New(diag.OutputUnformatted, pos,
				"not formatted: run \"outboxgen fmt%s\"", layout.FileArgument(s.file)))
		}
	}
	if code, err := s.reportResult(problems, text.Files); code != exitOK {
		return code, err
	}

	changes, err := output.Compare(s.Dir, plan)
	if err != nil || len(changes.Write) == 0 {
		return failedIf(err)
	}
	if err := changes.Apply(ctx, s.Dir); err != nil {
		return exitFailed, err
	}
	for _, w := range changes.Write {
		fmt.Fprintln(s.progress(), "wrote", s.Display(w.Path))
	}
	return exitOK, nil
}
