package main

import (
	"context"
	"fmt"
	"maps"

	"github.com/spf13/cobra"

	"github.com/outboxgen/outboxgen/gen/baseline"
	"github.com/outboxgen/outboxgen/gen/lock"
)

const againstUsage = "the baseline: a git `revision`, directory or file (default outboxgen.lock, " +
	"which records the last generate)"

const breakingHelp = `
Reports changes to the catalogue FILE (default outbox.yaml) that break deployed readers, stored
events, code that uses the generated package, consumers or tables. The exit code is 1 if there are
any. In continuous integration, compare with the target branch:

  outboxgen breaking --against origin/main --merge-base ./...

"outboxgen rules" lists the json, source, topology and storage rules. To accept a breaking change,
add it to breaking.allow in the catalogue. With --services, each change names the consumers that it
affects in the listed catalogues. With DIR/..., it reads every catalogue in and below DIR.
`

func newBreakingCommand(env Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "breaking [FLAGS] [FILE]",
		Short: "Check for breaking changes",
		Long:  breakingHelp,
		Args:  atMost(1),
	}
	c := newReader(env, cmd)
	against := cmd.Flags().String("against", "", againstUsage)
	cmd.Flags().BoolVar(&c.mergeBase, "merge-base", false, mergeBaseUsage)
	services := servicesFlag(cmd)

	return withAction(cmd, func(ctx context.Context, args []string) (int, error) {
		warnOfEmptyBaseline(cmd)
		if code, err := c.loadServices(ctx, *services); code != exitOK {
			return code, err
		}
		return c.each(ctx, args, false,
			func(s *session) (int, error) { return s.breaking(ctx, *against) })
	})
}

func (s *session) breaking(ctx context.Context, against string) (int, error) {
	result, err := s.compare(ctx, against)
	if err != nil {
		return exitFailed, err
	}
	if s.services != nil {
		result.List.Add(s.placeInRepository(s.unread(), s.file, result.Sources)...)
		maps.Copy(result.Sources, s.services.Sources)
	}
	if err := s.report(result.List, result.Sources); err != nil {
		return exitFailed, err
	}
	if against == "" && result.Catalogue != nil {
		fmt.Fprintf(s.progress(), "compared with %s, which records the last generate; to check "+
			"changes that are already generated, add --against main\n", s.Display(lock.Name))
	}
	if result.List.HasErrors() {
		return exitProblems, nil
	}
	return exitOK, nil
}

const mergeBaseUsage = "compare contracts with the last commit that this branch shares with " +
	"the baseline,\nso that the baseline's later changes are not reported"

// compare compares the catalogue with its baseline.
func (s *session) compare(ctx context.Context, against string) (baseline.Comparison, error) {
	text, err := s.read()
	if err != nil {
		return baseline.Comparison{}, err
	}
	return s.branch().Compare(ctx, text, against)
}
