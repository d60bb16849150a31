package main

import (
	"fmt"
	"slices"
	"strings"
)

// A part is a set of tests that runs with one choice of servers.
type part struct {
	name     string
	isQuick  bool              // builds without the tag servers
	servers  []string          // for scripts/testdeps.sh
	targets  []string          // of the Makefile, which run before the tests
	settings map[string]string // environment variables; values can refer to others, such as $PWD
	suites   []suite
}

// tags returns the part's build tags. With synctests, the Kafka client's locks let the simulator's
// clock advance.
func (p part) tags() string {
	if p.isQuick {
		return "synctests"
	}
	return "synctests,servers"
}

func findPart(name string) (part, error) {
	all := slices.Concat([]part{quick, check}, groups["release"])
	if i := slices.IndexFunc(all, func(p part) bool { return p.name == name }); i >= 0 {
		return all[i], nil
	}
	return part{}, fmt.Errorf("there is no part %q; want one of: %s", name,
		strings.Join(namesOf(all), " "))
}

func namesOf(parts []part) (names []string) {
	for _, p := range parts {
		names = append(names, p.name)
	}
	return names
}

// A suite is a set of packages whose tests run in the same way.
type suite struct {
	// packages and except are patterns, separated by spaces: a directory of the repository, or one
	// with /... for all that is below it too.
	packages, except string
	// run and skip select tests, like the flags of go test.
	run, skip string
	race      raceMode
}

// raceMode says when a suite uses the race detector.
type raceMode int

const (
	onRequest raceMode = iota
	atFullSize
	always
)

// selectFrom returns the suite's packages, in the order of its patterns.
func (s suite) selectFrom(packages []testedPackage) (selected []testedPackage) {
	isSeen := map[string]bool{}
	for pattern := range strings.FieldsSeq(s.packages) {
		for _, pkg := range packages {
			name := pkg.name()
			if matches(pattern, name) && !matchesAny(s.except, name) && !isSeen[name] {
				isSeen[name] = true
				selected = append(selected, pkg)
			}
		}
	}
	return selected
}

func (s suite) flags() (flags []string) {
	if s.run != "" {
		flags = append(flags, "-test.run="+s.run)
	}
	if s.skip != "" {
		flags = append(flags, "-test.skip="+s.skip)
	}
	return flags
}

func matchesAny(patterns, dir string) bool {
	return slices.ContainsFunc(strings.Fields(patterns),
		func(pattern string) bool { return matches(pattern, dir) })
}

func matches(pattern, dir string) bool {
	parent, isRecursive := strings.CutSuffix(pattern, "...")
	return dir == pattern || isRecursive && strings.HasPrefix(dir+"/", parent)
}

// integration returns patterns for packages in internal/integration.
func integration(patterns ...string) string {
	var all []string
	for pattern := range strings.FieldsSeq(strings.Join(patterns, " ")) {
		all = append(all, "internal/integration/"+pattern)
	}
	return strings.Join(all, " ")
}
