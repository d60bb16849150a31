package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestRaceDetectorIsBuiltIntoThePackagesThatAskForIt(t *testing.T) {
	const tests = `func TestAny(t *testing.T) { os.Getpid() }`
	enterModule(t, map[string]string{"requested": tests, "full": tests, "always": tests})
	p := part{suites: []suite{
		{packages: "requested"},
		{packages: "full", race: atFullSize},
		{packages: "always", race: always},
	}}

	for _, c := range []struct {
		name, size string
		options    options
		want       []string
	}{
		{"at the usual size", "", options{}, []string{"always"}},
		{"at full size", "full", options{}, []string{"always", "full"}},
		{"on request", "", options{race: true}, []string{"always", "full", "requested"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv("OUTBOXGEN_TEST_SIZE", c.size)
			binaries, err := planBinaries(t.Context(), p, c.options)
			must(t, err)

			var got []string
			for _, args := range recordBuilds(t, p.tags(), binaries) {
				for _, arg := range args {
					name, isPackage := strings.CutPrefix(arg, root)
					if isPackage && slices.Contains(args, "-race") {
						got = append(got, name)
					}
				}
			}
			slices.Sort(got)
			if !slices.Equal(got, c.want) {
				t.Errorf("built %q with the race detector, want %q", got, c.want)
			}
		})
	}
}

func TestBinariesAreBuiltWithThePartsTags(t *testing.T) {
	binaries := []*binary{{pkg: testedPackage{ImportPath: root + "sample"}}}
	command := strings.Join(recordBuilds(t, "one,two", binaries)[0], " ")
	if !strings.Contains(command, " -tags one,two ") {
		t.Errorf("got go %s, want the tags one,two", command)
	}
}

// recordBuilds returns the arguments of each go command that would build the binaries. It replaces
// the go command for the rest of the test, because compiling for the race detector takes minutes.
func recordBuilds(t *testing.T, tags string, binaries []*binary) (commands [][]string) {
	dir := t.TempDir()
	writeScript(t, filepath.Join(dir, "go"), `echo "$*" >>"$0.log"`)
	t.Setenv("PATH", dir)
	_, err := buildBinaries(t.Context(), dir, tags, binaries)
	must(t, err)

	recorded, err := os.ReadFile(filepath.Join(dir, "go.log"))
	must(t, err)
	for line := range strings.Lines(string(recorded)) {
		commands = append(commands, strings.Fields(line))
	}
	return commands
}
