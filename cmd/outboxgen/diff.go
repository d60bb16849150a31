package main

import (
	"context"

	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/diag"
)

const diffHelp = `
Describes the changes to the catalogue FILE (default outbox.yaml) and their effects, breaking
changes first. For a pull request description:

  outboxgen diff --against origin/main --merge-base --format markdown
`

func runDiff(ctx context.Context, args []string, env Env) (int, error) {
	f := newFlags(env, "diff [FLAGS] [FILE]", diffHelp)
	format := newChoice("text", "markdown", "json")
	f.Var(format, "format", "the `format`: text, markdown or json")
	against := f.String("against", "", againstUsage)
	mergeBase := f.Bool("merge-base", false, mergeBaseUsage)
	services := f.services()
	args, err := f.parse(args, 1)
	if err != nil {
		return exitFailed, err
	}
	c := &compile{env: env, format: newChoice("text"), mergeBase: *mergeBase}
	f.warnOfEmptyBaseline()
	if code, err := c.loadServices(ctx, *services); code != exitOK {
		return code, err
	}
	s, err := c.open(ctx, args, false)
	if err != nil {
		return exitFailed, err
	}
	defer s.close()
	result, err := s.compare(ctx, *against)
	if err != nil {
		return exitFailed, err
	}
	if result.Catalogue == nil {
		return exitProblems, s.report(result.List, result.Sources)
	}
	// The output is often pasted elsewhere, so it must itself say that consumers may be missing.
	for _, d := range c.unread() {
		result.Changes = append(result.Changes, compat.Change{
			Subject: "services", Text: d.Message, Rule: d.Rule, Severity: diag.Warning,
		})
	}
	switch format.value {
	case "markdown":
		err = compat.WriteMarkdown(env.Stdout, result.Catalogue.Service, result.Changes)
	case "json":
		err = compat.WriteJSON(env.Stdout, result.Changes)
	default:
		err = compat.WriteText(env.Stdout, result.Changes)
	}
	if err != nil {
		return exitFailed, err
	}
	return c.reportUnread()
}
