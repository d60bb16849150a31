package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/escape"
)

const diffHelp = `
Describes the changes to the catalogue FILE (default outbox.yaml) and their effects, breaking
changes first. For a pull request description:

  outboxgen diff --against origin/main --merge-base --format markdown

With DIR/..., it describes every catalogue in and below DIR. JSON then has one document for each.
`

func newDiffCommand(env Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "diff [FLAGS] [FILE]",
		Short: "Describe the changes to a catalogue",
		Long:  diffHelp,
		Args:  atMost(1),
	}
	format := newChoice("text", "markdown", "json")
	cmd.Flags().Var(format, "format", "the `format`: text, markdown or json")
	against := cmd.Flags().String("against", "", againstUsage)
	c := newTextReader(env)
	cmd.Flags().BoolVar(&c.mergeBase, "merge-base", false, mergeBaseUsage)
	services := servicesFlag(cmd)

	return withAction(cmd, func(ctx context.Context, args []string) (int, error) {
		warnOfEmptyBaseline(cmd)
		if code, err := c.loadServices(ctx, *services); code != exitOK {
			return code, err
		}
		return c.each(ctx, args, false, func(s *session) (int, error) {
			return s.diff(ctx, *against, format.value, isPattern(args))
		})
	})
}

func (s *session) diff(
	ctx context.Context, against, format string, isOneOfMany bool,
) (int, error) {
	result, err := s.compare(ctx, against)
	if err != nil {
		return exitFailed, err
	}
	if result.Catalogue == nil {
		return exitProblems, s.report(result.List, result.Sources)
	}

	// The output is often pasted elsewhere, so it must itself say that consumers may be missing.
	for _, d := range s.unread() {
		result.Changes = append(result.Changes, compat.Change{
			Subject: "services", Text: d.Message, Rule: d.Rule, Severity: diag.Warning,
		})
	}

	switch format {
	case "markdown":
		err = compat.WriteMarkdown(s.env.Stdout, result.Catalogue.Service, result.Changes)
	case "json":
		err = compat.WriteJSON(s.env.Stdout, result.Catalogue.Service, result.Changes)
	default:
		if isOneOfMany {
			fmt.Fprintf(s.env.Stdout, "%s:\n", escape.Line(s.file))
		}
		err = compat.WriteText(s.env.Stdout, result.Changes)
	}
	if err != nil {
		return exitFailed, err
	}
	return s.reportUnread()
}
