package modules

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"strings"

	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"

	"github.com/outboxgen/outboxgen/gen/layout"
)

// CheckVersions returns an error if the module that receives a catalogue's package requires
// outboxgen's modules at different versions. They share internal packages, so only the modules of
// one release work together. nameOf gives the name that messages show for a file.
func CheckVersions(ctx context.Context, catalogue string, nameOf func(file string) string) error {
	root := moduleOfPackage(catalogue)
	versions := pinnedModules(root)
	newest, behind := findBehind(versions, func() []string { return requirementGraph(ctx, root) })
	if len(behind) == 0 {
		return nil
	}

	var text strings.Builder
	var command strings.Builder
	command.WriteString("go get")
	for _, path := range slices.Sorted(maps.Keys(versions)) {
		fmt.Fprintf(&text, "  %s %s\n", path, versions[path])
		command.WriteString(" " + path + "@" + newest)
	}
	return fmt.Errorf("%s requires outboxgen's modules at different versions:\n%s"+
		"run this in that module, and generate again:\n  %s",
		nameOf(layout.Below(root, "go.mod")), &text, command.String())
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
	file := Around(root)
	overridden := slices.Concat(file.Replaced, workspaceAround(root).modules)

	pinned := map[string]string{}
	for path, version := range file.Versions {
		isPublic := path == Root ||
			strings.HasPrefix(path, Root+"/") && !strings.Contains(path, "/internal/")
		if isPublic && !slices.Contains(overridden, path) {
			pinned[path] = version
		}
	}
	return pinned
}

// generatorVersion returns the module version of the running generator, or else its release.
func generatorVersion(release string) string {
	if info, ok := debug.ReadBuildInfo(); ok && semver.IsValid(info.Main.Version) {
		return info.Main.Version
	}
	return "v" + release
}

// FindMismatched returns the catalogues whose modules require another outboxgen than the module
// around dir, in which the generator runs. A catalogue's value is negative if its outboxgen is
// older, and positive if it is newer. release is the generator's own number, such as 0.9.0.
func FindMismatched(dir string, catalogues []string, release string) map[string]int {
	home := layout.ModuleRoot(dir)
	own := cmp.Or(pinnedModules(home)[Root], generatorVersion(release))
	together := workspaceAround(home).roots

	mismatched := map[string]int{}
	for _, file := range catalogues {
		// The command's own module has chosen this generator, and a workspace has one runtime.
		root := moduleOfPackage(file)
		if root == home || slices.Contains(together, root) {
			continue
		}
		required := pinnedModules(root)[Root]
		if order := compareVersions(required, own); required != "" && order != 0 {
			mismatched[file] = order
		}
	}
	return mismatched
}
