package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"

	"golang.org/x/mod/semver"

	"github.com/outboxgen/outboxgen/gen/output"
)

// handshake is the constant of runtime/outbox without which generated code does not compile.
const handshake = "SupportsGenerated8"

// skipOlderModules returns the catalogues that may be generated, and warns of each of the others.
func (c *compile) skipOlderModules(ctx context.Context, catalogues []string) (kept []string) {
	modules := nestedModules{home: moduleRoot(absolute(c.env, ".")), isServed: map[string]bool{}}
	for _, file := range catalogues {
		if modules.serves(ctx, file) {
			kept = append(kept, file)
			continue
		}
		fmt.Fprintf(c.env.Stderr, "outboxgen: warning: %s is skipped, because its module requires "+
			"an older outboxgen; upgrade that, or run the command in that module\n",
			c.nameOf(realPath(file)))
	}
	return kept
}

// nestedModules finds out which other modules can compile the code of this generator. Each module
// of a repository has its own version of the runtime, so a team can upgrade one at a time.
type nestedModules struct {
	home     string          // the root of the module in which the command runs
	isServed map[string]bool // by the root of another module
}

// serves reports whether the module that receives a catalogue's package can compile the package.
// The command's own module always counts, because its team has chosen this generator.
func (n nestedModules) serves(ctx context.Context, catalogue string) bool {
	dir := filepath.Dir(catalogue)
	if l, _ := lockIn(dir); l != nil { // Generating reports any error.
		dir = below(dir, l.Model.Go.Dir)
	}

	root := moduleRoot(dir)
	if _, isKnown := n.isServed[root]; !isKnown {
		n.isServed[root] = root == n.home || !n.hasOlderRuntime(ctx, root)
	}
	return n.isServed[root]
}

// hasOlderRuntime reports whether the module at root uses a runtime that is too old for this
// generator's code. It looks for the handshake in the runtime's source, because the required
// version says little if it is replaced, in a workspace or a pseudo-version. It compares versions
// only if it cannot find the source.
func (n nestedModules) hasOlderRuntime(ctx context.Context, root string) bool {
	required := moduleAround(root).Versions[rootModule]
	if required == "" {
		return false
	}
	if dir := findPackage(ctx, root, rootModule+"/runtime/outbox"); dir != "" {
		return !hasHandshake(dir)
	}
	if dir := findModule(ctx, root, rootModule); dir != "" {
		return !hasHandshake(below(dir, "runtime/outbox"))
	}

	own := "v" + Version
	if info, ok := debug.ReadBuildInfo(); ok && semver.IsValid(info.Main.Version) {
		own = info.Main.Version
	}
	return semver.Compare(required, cmp.Or(moduleAround(n.home).Versions[rootModule], own)) < 0
}

func hasHandshake(dir string) bool {
	entries, _ := os.ReadDir(dir) // A runtime without the package is too old.
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		source, _ := output.ReadFile(filepath.Join(dir, e.Name()))
		return bytes.Contains(source, []byte(handshake))
	})
}
