package main

import (
	"context"
	"errors"
)

const renumberHelp = `
Gives this branch's new migrations numbers after those of the base branch, and then generates from
the catalogue FILE (default outbox.yaml), or from every catalogue in DIR/... Your own new migrations
move too, so that their order is kept. Roll them back first in any database that has run them.

  outboxgen renumber --against origin/main
`

func runRenumber(ctx context.Context, args []string, env Env) (int, error) {
	f := newFlags(env, "renumber --against REVISION [FLAGS] [FILE]", renumberHelp)
	c := newCompile(env, f)
	against := f.String("against", "", "the base: a git `revision` or directory")
	args, err := f.parse(args, 1)
	if err != nil {
		return exitFailed, err
	}
	if *against == "" {
		return exitFailed, errors.New("renumber: name the base, as in --against origin/main")
	}
	return c.each(ctx, args, true, func(s *session) (int, error) {
		text, err := s.read()
		if err != nil {
			return exitFailed, err
		}
		if err := s.branch().Renumber(ctx, text, *against); err != nil {
			return exitFailed, err
		}
		return s.write(ctx, nil)
	})
}
