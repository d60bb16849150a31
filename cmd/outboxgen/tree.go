package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/layout"
	"github.com/outboxgen/outboxgen/gen/modules"
	"github.com/outboxgen/outboxgen/gen/output"
)

// isPattern reports whether a command's argument has the form DIR/...
func isPattern(args []string) bool { return len(args) > 0 && filepath.Base(args[0]) == "..." }

// catalogueFile returns the catalogue that args names. The default is the one in the working
// directory, or else in the nearest parent within the module.
func (c *compile) catalogueFile(args []string) (string, error) {
	if isPattern(args) {
		return "", fmt.Errorf("%s: this command reads one catalogue; specify its file", args[0])
	}
	if len(args) > 0 {
		return args[0], nil
	}
	here := absolute(c.env, ".")
	if _, err := os.Lstat(absolute(c.env, layout.DefaultFile)); !errors.Is(err, fs.ErrNotExist) {
		return layout.DefaultFile, nil
	}
	top := layout.Top(here)
	for _, dir := range layout.Parents(here) {
		if file := layout.CatalogueIn(dir); file != "" && layout.Contains(top, dir) {
			return filepath.Rel(here, file)
		}
	}
	advice := `, or run "outboxgen init" to create one`
	// Outside a repository or module, the search could cover a whole disk.
	if _, err := layout.ImportPath(here); err == nil || layout.IsRepository(top) {
		if files, _ := layout.Catalogues(top); len(files) > 0 {
			advice = ", such as " + c.nameOf(layout.RealPath(files[0]))
		}
	}
	return "", fmt.Errorf("%s: no such file; specify the catalogue%s", layout.DefaultFile, advice)
}

// each runs work on the catalogue that args names, or on every catalogue below DIR if the argument
// is DIR/... It continues after a failure, and returns the highest exit code.
func (c *compile) each(
	ctx context.Context, args []string, writes bool, work func(*session) (int, error),
) (int, error) {
	run := func(c compile, args ...string) (int, error) {
		s, err := c.open(ctx, args, writes)
		if err != nil {
			return exitFailed, err
		}
		defer s.close()
		return work(s)
	}
	if !isPattern(args) {
		return run(*c, args...)
	}
	dir := filepath.Dir(args[0])
	files, err := layout.Catalogues(absolute(c.env, dir))
	if err != nil {
		return exitFailed, fmt.Errorf("%s: %w", args[0], output.Reason(err))
	}
	if len(files) == 0 {
		return exitFailed, fmt.Errorf("%s matches no catalogue", args[0])
	}
	var isSkipped map[string]bool
	if c.generates {
		isSkipped = c.findSkipped(files)
	}
	if !c.comparesSkipped {
		files = slices.DeleteFunc(files, func(file string) bool { return isSkipped[file] })
	}
	if len(files) == 0 {
		return exitFailed, fmt.Errorf("%s: every catalogue was skipped", args[0])
	}

	var collected diag.List
	one, highest := *c, exitOK
	if c.printsDocument() {
		one.collected = &collected
	}
	for i, file := range files {
		name, _ := filepath.Rel(absolute(c.env, dir), file) // both are absolute
		one.within, name = filepath.Dir(name), filepath.Join(dir, name)
		one.isSkipped = isSkipped[file]
		code, err := run(one, name)
		if ctx.Err() != nil {
			return exitFailed, fmt.Errorf("stopped at catalogue %d of %d", i+1, len(files))
		}
		if err != nil {
			fmt.Fprintf(c.env.Stderr, "outboxgen: %s: %v\n", filepath.ToSlash(name), err)
		}
		highest = max(highest, code)
	}
	if err := c.report(collected, nil); err != nil {
		return exitFailed, err
	}
	return highest, nil
}

// findSkipped returns the catalogues that this generator must leave alone, and warns of each. Each
// module of a repository has its own version of outboxgen, so a team can upgrade one at a time.
func (c *compile) findSkipped(catalogues []string) map[string]bool {
	mismatched := modules.FindMismatched(absolute(c.env, "."), catalogues, Version)
	what := "%s is skipped"
	if c.comparesSkipped {
		what = "the generated code of %s is skipped"
	}

	isSkipped := map[string]bool{}
	for _, file := range catalogues {
		if mismatched[file] == 0 {
			continue
		}
		reason := "an older outboxgen; upgrade that, or run the command in that module"
		if mismatched[file] > 0 {
			reason = "a newer outboxgen; run the command in that module"
		}
		isSkipped[file] = true
		fmt.Fprintf(c.env.Stderr, "outboxgen: warning: %s, because its module requires %s\n",
			fmt.Sprintf(what, c.nameOf(layout.RealPath(file))), reason)
	}
	return isSkipped
}
