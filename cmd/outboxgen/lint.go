package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/outboxgen/outboxgen/gen/diag"
)

const lintHelp = `
Prints all diagnostics for the catalogue FILE (default outbox.yaml), including the hints that
generate and check omit. It generates nothing and is fast enough to run on every save. The exit code
is 1 if there are errors or warnings. With DIR/..., it reads every catalogue in and below DIR.
`

func newLintCommand(env Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "lint [FLAGS] [FILE]",
		Short: "Print all errors, warnings and hints",
		Long:  lintHelp,
		Args:  atMost(1),
	}
	c := newReader(env, cmd)

	return withAction(cmd, func(ctx context.Context, args []string) (int, error) {
		return c.each(ctx, args, false, (*session).lint)
	})
}

func (s *session) lint() (int, error) {
	text, err := s.read()
	if err != nil {
		return exitFailed, err
	}
	_, list := text.Parse()
	if s.format.value == "text" {
		err = diag.WriteText(s.env.Stderr, list, text.Files)
	} else {
		err = s.report(list, text.Files)
	}
	if err != nil {
		return exitFailed, err
	}
	for _, d := range list {
		if d.Severity != diag.Info {
			return exitProblems, nil
		}
	}
	return exitOK, nil
}
