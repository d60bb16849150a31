package main

import (
	"os"
	"os/exec"
	"regexp"
	"testing"
)

func TestOnlyUnlistedSkipsAreReported(t *testing.T) {
	const dir = "internal/testutil/checkskips/testdata"
	cmd := exec.Command("go", "test", "-json", "-count=1", "-vet=off", "./testdata")
	events, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}

	allowed := parseList("# A reason.\n" + dir + " listed\nother unlisted\n")
	want := regexp.MustCompile(
		`^=== FAIL: ` + dir + ` TestSkips/unlisted \(unlisted skip\)\n.*: no server\n$`)
	if got := describeUnlisted(allowed, string(events)); !want.MatchString(got) {
		t.Errorf("got %q, want %s", got, want)
	}

	allowed[entry{dir, "unlisted"}] = true
	if got := describeUnlisted(allowed, string(events)); got != "" {
		t.Errorf("with both skips listed: got %q, want nothing", got)
	}
}

func TestTheListNamesExistingPackages(t *testing.T) {
	list, err := os.ReadFile("../../../scripts/skips.txt")
	if err != nil {
		t.Fatal(err)
	}
	for e := range parseList(string(list)) {
		if _, err := os.Stat("../../../" + e.dir); err != nil {
			t.Error(err)
		}
	}
}
