package main

import (
	"context"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

var repository = os.DirFS("../../..")

var (
	testFunction = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Example)\w*)\(`)

	// testsMoreWithServers matches tests that the tag servers enables, or that have cases which run
	// only with that tag.
	testsMoreWithServers = regexp.MustCompile(
		`(?m)^//go:build .*\bservers\b|\btier\.Servers\(|\bstoresuite\.TestStore`)
)

var listOnce = sync.OnceValues(func() ([]testedPackage, error) {
	return listPackages(context.Background(), check.tags(), []string{"work"})
})

func allPackages(t *testing.T) []testedPackage {
	packages, err := listOnce()
	if err != nil {
		t.Fatal(err)
	}
	return packages
}

// testsOf returns the tests that a suite runs, each after its package's directory.
func testsOf(s suite, packages []testedPackage) (tests []string) {
	for _, pkg := range s.selectFrom(packages) {
		for _, match := range testFunction.FindAllStringSubmatch(pkg.source, -1) {
			name := match[1]
			isSkipped := s.skip != "" && regexp.MustCompile(s.skip).MatchString(name)
			if regexp.MustCompile(s.run).MatchString(name) && !isSkipped && name != "TestMain" {
				tests = append(tests, pkg.name()+" "+name)
			}
		}
	}
	return tests
}

func TestEveryTestBelongsToCheckOrToReleaseCheck(t *testing.T) {
	packages := allPackages(t)
	owners := map[string][]string{}
	for _, p := range append([]part{check}, subjects...) {
		for _, s := range p.suites {
			for _, test := range testsOf(s, packages) {
				owners[test] = append(owners[test], p.name)
			}
		}
	}

	for _, pkg := range packages {
		only := []testedPackage{pkg}
		isInMakeTest := len(quick.suites[0].selectFrom(only)) == 1 &&
			!testsMoreWithServers.MatchString(pkg.source)
		for _, test := range testsOf(suite{packages: "..."}, only) {
			switch parts := owners[test]; {
			case len(parts) == 0 && !isInMakeTest:
				t.Errorf("no command runs all of %s; add its package to a part in "+
					"internal/integration/runner/parts.go", test)
			case len(parts) > 1:
				t.Errorf("%s runs in the parts %q, want one of them", test, parts)
			}
		}
	}
}

// The parts cannot see a module that go.work lacks, or a package that needs a further build tag.
func TestEveryPackageWithTestsIsInTheWorkspace(t *testing.T) {
	isListed := map[string]bool{}
	for _, pkg := range allPackages(t) {
		isListed[pkg.name()] = true
	}

	err := fs.WalkDir(repository, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "testdata" || name != "." && d.Name()[0] == '.'):
			return fs.SkipDir
		case strings.HasSuffix(name, "_test.go") && !isListed[path.Dir(name)]:
			t.Errorf("no command builds %s; check go.work and the file's build tags", name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestEveryPatternSelectsTests(t *testing.T) {
	packages := allPackages(t)
	for _, p := range append([]part{quick, check}, groups["release"]...) {
		for _, s := range p.suites {
			for pattern := range strings.FieldsSeq(s.packages + " " + s.except) {
				if len(testsOf(suite{packages: pattern, run: s.run}, packages)) == 0 {
					t.Errorf("%s: %s has no test that matches %q", p.name, pattern, s.run)
				}
			}
		}
	}
}

func TestPatternsMatchWholeDirectories(t *testing.T) {
	for pattern, want := range map[string]string{
		"gen":         "gen",
		"gen/...":     "gen gen/sql gen/sqlc",
		"gen/sql/...": "gen/sql",
		"...":         "gen gen/sql gen/sqlc general",
	} {
		got := slices.DeleteFunc([]string{"gen", "gen/sql", "gen/sqlc", "general"},
			func(dir string) bool { return !matches(pattern, dir) })
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %s", pattern, got, want)
		}
	}
}

func TestWorkflowRunsEveryPartOfReleaseCheck(t *testing.T) {
	workflow, err := fs.ReadFile(repository, ".github/workflows/ci.yaml")
	if err != nil {
		t.Fatal(err)
	}
	matrix := regexp.MustCompile(`part:\s*\[([^]]*)\]`).FindSubmatch(workflow)
	if matrix == nil {
		t.Fatal("the workflow has no list of parts")
	}

	got := strings.Fields(strings.ReplaceAll(string(matrix[1]), ",", " "))
	if want := namesOf(groups["release"]); !slices.Equal(got, want) {
		t.Errorf("the workflow runs %q, want %q", got, want)
	}
}
