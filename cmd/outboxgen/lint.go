package main

import (
	"context"

	"github.com/outboxgen/outboxgen/gen/diag"
)

const lintHelp = `
Prints all diagnostics for the catalogue FILE (default outbox.yaml), including the hints that
generate and check omit. It generates nothing and is fast enough to run on every save. The exit code
is 1 if there are errors or warnings. With DIR/..., it reads every catalogue in and below DIR.
`

func runLint(ctx context.Context, args []string, env Env) (int, error) {
	f := newFlags(env, "lint [FLAGS] [FILE]", lintHelp)
	c := newReader(env, f)
	args, err := f.parse(args, 1)
	if err != nil {
		return exitFailed, err
	}
	return c.each(ctx, args, false, (*session).lint)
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
