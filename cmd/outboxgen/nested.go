package main

import (
	"cmp"
	"fmt"
	"runtime/debug"
	"slices"

	"golang.org/x/mod/semver"
)

// findSkipped returns the catalogues that this generator must leave alone, and warns of each. Each
// module of a repository has its own version of outboxgen, so a team can upgrade one at a time.
func (c *compile) findSkipped(catalogues []string) map[string]bool {
	home := moduleRoot(absolute(c.env, "."))
	own := cmp.Or(pinnedModules(home)[rootModule], generatorVersion())
	together := workspaceAround(home).roots
	what := "%s is skipped"
	if c.comparesSkipped {
		what = "the generated code of %s is skipped"
	}

	isSkipped := map[string]bool{}
	for _, file := range catalogues {
		// The command's own module has chosen this generator, and a workspace has one runtime.
		root := moduleOfPackage(file)
		if root == home || slices.Contains(together, root) {
			continue
		}
		required := pinnedModules(root)[rootModule]
		if required == "" || compareVersions(required, own) == 0 {
			continue
		}

		reason := "an older outboxgen; upgrade that, or run the command in that module"
		if compareVersions(required, own) > 0 {
			reason = "a newer outboxgen; run the command in that module"
		}
		isSkipped[file] = true
		fmt.Fprintf(c.env.Stderr, "outboxgen: warning: %s, because its module requires %s\n",
			fmt.Sprintf(what, c.nameOf(realPath(file))), reason)
	}
	return isSkipped
}

// generatorVersion returns the module version of the running generator.
func generatorVersion() string {
	if info, ok := debug.ReadBuildInfo(); ok && semver.IsValid(info.Main.Version) {
		return info.Main.Version
	}
	return "v" + Version
}
