package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// envAsRunner makes the test binary act as the runner, with samplePart as a part.
const envAsRunner = "OUTBOXGEN_TEST_AS_RUNNER"

var samplePart = part{
	name:     "sample",
	servers:  []string{"first", "second"},
	settings: map[string]string{"SAMPLE_SETTING": "$SAMPLE_DIR/server"},
	suites:   []suite{{packages: "...", run: "Selected"}},
}

func TestMain(m *testing.M) {
	if os.Getenv(envAsRunner) == "" {
		os.Exit(m.Run())
	}
	groups["release"] = []part{samplePart}
	main()
}

// The sample's test reports its settings, and then fails.
const reportingSample = `
	func TestSelected(t *testing.T) {
		t.Fatalf("setting=%s, CI=%s, short=%t,",
			os.Getenv("SAMPLE_SETTING"), os.Getenv("CI"), testing.Short())
	}
	func TestLeftOut(t *testing.T) {}`

// The checks share one run, because each run links two programs.
func TestRunnerCarriesOutAPart(t *testing.T) {
	program, err := os.Executable()
	must(t, err)
	enterModule(t, map[string]string{"reports": reportingSample})
	writeScript(t, "scripts/testdeps.sh", `echo "installed $*"`)

	cmd := exec.CommandContext(t.Context(), program, samplePart.name, "-test.short")
	cmd.Env = append(cmd.Environ(), envAsRunner+"=1", "SAMPLE_DIR=/sample", "CI=")
	out, err := cmd.CombinedOutput()
	output := string(out)

	for behaviour, holds := range map[string]bool{
		"a failed test fails the runner":      err != nil,
		"the part's servers are installed":    strings.Contains(output, "installed first second"),
		"tests get the expanded settings":     strings.Contains(output, "setting=/sample/server,"),
		"tests may not skip a missing server": strings.Contains(output, "CI=true,"),
		"tests get the caller's flags":        strings.Contains(output, "short=true,"),
		"only the suite's selected tests run": !strings.Contains(output, "TestLeftOut"),
	} {
		t.Run(behaviour, func(t *testing.T) {
			if !holds {
				t.Errorf("the runner ended with the error %v, and wrote:\n%s", err, output)
			}
		})
	}
}
