package archtest

import (
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// testsMoreWithServers matches a test file that the tag servers enables, or that has cases which
// run only with that tag.
var testsMoreWithServers = regexp.MustCompile(
	`(?m)^//go:build .*\bservers\b|\btier\.Servers\(|\bstoresuite\.TestStore`)

func TestEachPackageIsInTheGateOrInOneSlice(t *testing.T) {
	slow := regexp.MustCompile(`(?m)^SLOW_TO_COMPILE := (.*)`).
		FindStringSubmatch(strings.ReplaceAll(readFiles(t, `^Makefile$`), "$$", "$"))
	if slow == nil {
		t.Fatal("the Makefile does not set SLOW_TO_COMPILE")
	}
	leftOutOfMakeTest := regexp.MustCompile(slow[1])

	// needsSlice says, for each directory with tests, whether the gate leaves any of them out.
	needsSlice := map[string]bool{}
	for _, file := range findFiles(t, `_test\.go$`) {
		text, err := fs.ReadFile(repositoryFS, file)
		if err != nil {
			t.Fatal(err)
		}
		dir := path.Dir(file)
		leftOut := leftOutOfMakeTest.MatchString("/"+dir) || testsMoreWithServers.Match(text)
		needsSlice[dir] = needsSlice[dir] || leftOut
	}

	all, owners := readSlices(t), map[string][]string{}
	for name, slice := range all {
		for _, pattern := range slices.Concat(slice["test"], slice["race"]) {
			matched := false
			for dir := range needsSlice {
				if matchesPattern(pattern, dir) {
					owners[dir] = append(owners[dir], name)
					matched = true
				}
			}
			if !matched {
				t.Errorf("%s in the slice %s matches no package with tests", pattern, name)
			}
		}
	}
	for dir, needed := range needsSlice {
		switch names := owners[dir]; {
		case !needed && len(names) > 0:
			t.Errorf("%s is in the slices %q, but the gate runs all its tests", dir, names)
		case needed && !runEachTestOnce(all, names):
			t.Errorf("%s is in the slices %q; list it in one slice of scripts/slices.txt",
				dir, names)
		}
	}
}

// runEachTestOnce reports whether the named slices are one that selects no tests, or two of which
// one runs the tests that the other skips.
func runEachTestOnce(all map[string]ciSlice, names []string) bool {
	var run, skip []string
	for _, name := range names {
		slice := all[name]
		if len(slice["run"])+len(slice["skip"]) != len(names)-1 {
			return false
		}
		run, skip = append(run, slice["run"]...), append(skip, slice["skip"]...)
	}
	return (len(names) == 1 || len(names) == 2) && slices.Equal(run, skip)
}

func TestWorkflowRunsTheGateAndEverySlice(t *testing.T) {
	workflow, err := fs.ReadFile(repositoryFS, ".github/workflows/ci.yaml")
	if err != nil {
		t.Fatal(err)
	}
	matrix := strings.Join(captures(regexp.MustCompile(`stage: \[(.*)\]`), string(workflow)), "")
	got := slices.Sorted(strings.SplitSeq(matrix, ", "))
	want := slices.AppendSeq([]string{"gate"}, maps.Keys(readSlices(t)))
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("the workflow runs %q, want %q", got, want)
	}
}

// ciSlice holds the arguments of each of a slice's actions.
type ciSlice map[string][]string

var sliceRow = regexp.MustCompile(`^([a-z]+) +(fetch|make|test|race|run|skip) +(\S.*)\n$`)

// readSlices returns the slices in scripts/slices.txt by name.
func readSlices(t *testing.T) map[string]ciSlice {
	all := map[string]ciSlice{}
	for line := range strings.Lines(readFiles(t, `^scripts/slices\.txt$`)) {
		if line == "\n" || strings.HasPrefix(line, "#") {
			continue
		}
		row := sliceRow.FindStringSubmatch(line)
		if row == nil {
			t.Fatalf("scripts/slices.txt: got %q, want a slice, an action and arguments", line)
		}
		name, action := row[1], row[2]
		if all[name] == nil {
			all[name] = ciSlice{}
		}
		all[name][action] = append(all[name][action], strings.Fields(row[3])...)
	}
	return all
}

// matchesPattern reports whether a pattern, such as ./gen or ./gen/..., matches a directory.
func matchesPattern(pattern, dir string) bool {
	parent, recursive := strings.CutSuffix(pattern, "/...")
	return "./"+dir == parent || recursive && strings.HasPrefix("./"+dir, parent+"/")
}
