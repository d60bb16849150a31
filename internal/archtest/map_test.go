package archtest

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var mapEntry = regexp.MustCompile(`(?m)^//   - (\S+) `)

func TestMapListsEachInternalPackageOfTheRuntimeOnce(t *testing.T) {
	listed := map[string]int{}
	for _, name := range captures(mapEntry, readFiles(t, `^internal/runtime/doc\.go$`)) {
		listed[name]++
	}

	var packages []string
	for _, file := range findFiles(t, `^internal/runtime/.+/.+\.go$`) {
		packages = append(packages, strings.TrimPrefix(path.Dir(file), "internal/runtime/"))
	}
	if len(packages) == 0 {
		t.Fatal("found no packages")
	}
	slices.Sort(packages)

	for _, name := range slices.Compact(packages) {
		if listed[name] != 1 {
			t.Errorf("internal/runtime/doc.go lists %s %d times, want once", name, listed[name])
		}
		delete(listed, name)
	}
	for name := range listed {
		t.Errorf("internal/runtime/doc.go lists %s, which does not exist", name)
	}
}
