package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/outboxgen/outboxgen/gen/layout"
)

const updateHelp = `
Fetches the events and types of IMPORT again, then generates. IMPORT is a name under imports in the
catalogue FILE (default outbox.yaml), or all for every import. "outboxgen generate" fetches only
missing events and types, so that its output depends only on committed files. With DIR/..., it
updates every catalogue in and below DIR that has the import.
`

func newUpdateCommand(env Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "update [FLAGS] IMPORT [FILE]",
		Short: "Fetch imported events again",
		Long:  updateHelp,
		Args:  atMost(2),
		ValidArgsFunction: completeFirst(func(ctx context.Context) []string {
			return importNames(ctx, env)
		}),
	}
	c := newCompile(env, cmd)

	return withAction(cmd, c.update)
}

func (c *compile) update(ctx context.Context, args []string) (int, error) {
	if len(args) == 0 {
		return exitFailed, errors.New("update: specify an import, or all")
	}
	if isPattern(args) {
		return exitFailed, fmt.Errorf("update: specify an import, or all, before %s", args[0])
	}

	name, files := args[0], args[1:]
	if name == "all" && isPattern(files) {
		// If the search fails, c.each reports the error.
		c.updated, _ = layout.Catalogues(absolute(c.env, filepath.Dir(files[0])))
	}

	var known []string // the imports of all the catalogues
	code, err := c.each(ctx, files, true, func(s *session) (int, error) {
		text, err := s.read()
		if err != nil {
			return exitFailed, err
		}
		var chosen []string
		for _, i := range text.Imports {
			known = append(known, i.Name)
			if name == "all" || name == i.Name {
				chosen = append(chosen, i.Name)
			}
		}
		if chosen == nil && name != "all" {
			return exitOK, nil
		}
		return s.write(ctx, chosen)
	})
	if code == exitOK && name != "all" && !slices.Contains(known, name) {
		file := append(files, layout.DefaultFile)[0]
		return exitFailed, fmt.Errorf("%s has no import %q%s", file, name, didYouMean(name, known))
	}
	return code, err
}
