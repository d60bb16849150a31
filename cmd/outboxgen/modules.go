package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"

	"github.com/outboxgen/outboxgen/gen/gomod"
	"github.com/outboxgen/outboxgen/gen/output"
)

// checkModules returns an error if the module that receives a catalogue's package requires
// outboxgen's modules at different versions. They share internal packages, so only the modules of
// one release work together.
func (s *session) checkModules(ctx context.Context) error {
	root := moduleOfPackage(s.path)
	versions := pinnedModules(root)
	newest, behind := findBehind(versions, func() []string { return requirementGraph(ctx, root) })
	if len(behind) == 0 {
		return nil
	}

	var text strings.Builder
	command := "go get"
	for _, path := range slices.Sorted(maps.Keys(versions)) {
		fmt.Fprintf(&text, "  %s %s\n", path, versions[path])
		command += " " + path + "@" + newest
	}
	return fmt.Errorf("%s requires outboxgen's modules at different versions:\n%s"+
		"run this in that module, and generate again:\n  %s",
		s.nameOf(below(root, "go.mod")), &text, command)
}

// findBehind returns the newest of the versions, and the modules that belong to an earlier release.
//
// A go.mod cannot name its own commit, so a module without a tag requires its siblings at an
// earlier one. A sibling at exactly that version is therefore not behind. The function graph
// returns the lines of "go mod graph", and is called only if the versions differ.
func findBehind(versions map[string]string, graph func() []string) (newest string, _ []string) {
	for _, version := range versions {
		if newest == "" || compareVersions(version, newest) > 0 {
			newest = version
		}
	}

	var current, behind []string
	for _, path := range slices.Sorted(maps.Keys(versions)) {
		if compareVersions(versions[path], newest) == 0 {
			current = append(current, path+"@"+versions[path])
		} else {
			behind = append(behind, path+"@"+versions[path])
		}
	}
	if len(behind) == 0 {
		return newest, nil
	}

	for _, line := range graph() {
		if from, to, _ := strings.Cut(line, " "); slices.Contains(current, from) {
			behind = slices.DeleteFunc(behind, func(m string) bool { return m == to })
		}
	}
	return newest, behind
}

// requirementGraph returns the lines of "go mod graph", or none if it would have to download.
func requirementGraph(ctx context.Context, root string) []string {
	graph, _ := runGo(ctx, root, append(slices.Clip(offline), "GOWORK=off"), "mod", "graph")
	return strings.Split(graph, "\n")
}

// compareVersions orders two versions of outboxgen's modules. Pseudo-versions are ordered by their
// commits' times, because their prefixes depend on each module's own tags.
func compareVersions(a, b string) int {
	timeOfA, errA := module.PseudoVersionTime(a)
	timeOfB, errB := module.PseudoVersionTime(b)
	if errA != nil || errB != nil {
		return semver.Compare(a, b)
	}
	return timeOfA.Compare(timeOfB)
}

// pinnedModules returns the versions of outboxgen's modules that the module at root requires, by
// path. It leaves out those whose code comes from a replacement or from the workspace, and the
// internal ones, whose versions the others choose.
func pinnedModules(root string) map[string]string {
	file := moduleAround(root)
	overridden := slices.Concat(file.Replaced, workspaceAround(root).modules)

	pinned := map[string]string{}
	for path, version := range file.Versions {
		isPublic := path == rootModule ||
			strings.HasPrefix(path, rootModule+"/") && !strings.Contains(path, "/internal/")
		if isPublic && !slices.Contains(overridden, path) {
			pinned[path] = version
		}
	}
	return pinned
}

// moduleOfPackage returns the root of the module that receives a catalogue's package.
func moduleOfPackage(catalogue string) string {
	dir := filepath.Dir(catalogue)
	if l, _ := lockIn(dir); l != nil { // Generating reports any error.
		dir = below(dir, l.Model.Go.Dir)
	}
	return moduleRoot(dir)
}

// workspace describes a go.work.
type workspace struct {
	roots   []string // the directories of the modules that it uses
	modules []string // the paths of the modules that it uses or replaces
}

// workspaceAround returns the workspace that uses the module at root, or the zero value.
func workspaceAround(root string) workspace {
	file := os.Getenv("GOWORK")
	for dir := root; file == ""; dir = filepath.Dir(dir) {
		if exists(below(dir, "go.work")) {
			file = below(dir, "go.work")
		} else if dir == filepath.Dir(dir) {
			return workspace{}
		}
	}
	if file == "off" {
		return workspace{}
	}

	data, _ := output.ReadFile(file) // The go command reports any error.
	parsed := gomod.ParseWorkspace(data)
	w := workspace{modules: parsed.Replaced}
	for _, dir := range parsed.Dirs {
		if !filepath.IsAbs(dir) {
			dir = below(filepath.Dir(file), dir)
		}
		w.roots = append(w.roots, filepath.Clean(dir))
		w.modules = append(w.modules, moduleAround(dir).Module)
	}
	if !slices.Contains(w.roots, root) {
		return workspace{}
	}
	return w
}
