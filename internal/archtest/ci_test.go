//go:build unix

package archtest

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const gateCall = "lint test test-race"

// late starts a run at minute 45, because bash counts SECONDS from the value that it inherits.
const late = "SECONDS=2700"

// ciMachine runs .ci/run with the slices a, b and c, and with a make that only records its calls.
type ciMachine struct {
	*testing.T
	dir string
}

func newCIMachine(t *testing.T) ciMachine {
	t.Parallel()
	m := ciMachine{t, t.TempDir()}
	script, err := fs.ReadFile(repositoryFS, ".ci/run")
	m.must(err)
	for name, text := range map[string]string{
		"calls":              "",
		".ci/install":        "",
		".ci/run":            string(script),
		"scripts/slices.txt": "# Slices.\na test ./a\na test ./d\n\nb test ./b\nc test ./c\n",
	} {
		m.must(os.MkdirAll(filepath.Dir(filepath.Join(m.dir, name)), 0o700))
		m.must(os.WriteFile(filepath.Join(m.dir, name), []byte(text), 0o600))
	}
	return m
}

// ciDoubles replaces make and git. A call of make fails if it ends in $FAILS.
const ciDoubles = `
make() {
	call=${*#test-slice}
	echo ${call#*SLICE=}${OUTBOXGEN_TEST_TURN:+@$OUTBOXGEN_TEST_TURN} >>calls
	[[ $* != *${FAILS:-nothing} ]]
}
git() { echo "${COMMITS:-0}"; }
export -f make git
exec env ${LATE:-} bash .ci/run "$@"`

func (m ciMachine) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

// expect runs the script, and checks its calls of make, with each slice as SLICE@TURN, and its exit
// code. A word of the command with an equals sign is a variable. It returns the script's output.
func (m ciMachine) expect(command string, wantCode int, want ...string) string {
	m.Helper()
	cmd := exec.CommandContext(m.Context(), "bash", "-c", ciDoubles, "bash")
	cmd.Dir = m.dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "XDG_CACHE_HOME=" + m.dir}
	for word := range strings.FieldsSeq(command) {
		switch {
		case word == late:
			cmd.Env = append(cmd.Env, "LATE="+late)
		case strings.Contains(word, "="):
			cmd.Env = append(cmd.Env, word)
		default:
			cmd.Args = append(cmd.Args, word)
		}
	}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil { // it did not start
		m.must(err)
	}
	calls, err := os.ReadFile(filepath.Join(m.dir, "calls"))
	m.must(errors.Join(err, os.Truncate(filepath.Join(m.dir, "calls"), 0)))
	got, code := strings.TrimSpace(string(calls)), cmd.ProcessState.ExitCode()
	if got != strings.Join(want, "\n") || code != wantCode {
		m.Fatalf("%q: got %q and exit code %d, want %q and %d\n%s",
			command, got, code, want, wantCode, out)
	}
	m.ageStamps()
	return string(out)
}

// ageStamps lets an hour pass, because a file's time is too coarse to order runs of a few
// milliseconds.
func (m ciMachine) ageStamps() {
	stamps, err := filepath.Glob(filepath.Join(m.dir, "outboxgen/ci/passed/*"))
	m.must(err)
	for _, stamp := range stamps {
		info, err := os.Stat(stamp)
		m.must(err)
		m.must(os.Chtimes(stamp, time.Time{}, info.ModTime().Add(-time.Hour)))
	}
}

func (m ciMachine) expectLeftOut(output, want string) {
	m.Helper()
	if !strings.HasSuffix(output, "slices left out: "+want+"\n") {
		m.Errorf("got %q, want it to end with the slices left out: %s", output, want)
	}
}

func TestCIRunsEverySliceWhileThereIsTime(t *testing.T) {
	m := newCIMachine(t)
	m.expectLeftOut(m.expect("", 0, gateCall, "a@0", "b@0", "c@0"), "none")
}

func TestLateCIRunsTheSliceThatPassedLongestAgo(t *testing.T) {
	m := newCIMachine(t)
	m.expectLeftOut(m.expect(late, 0, gateCall, "a@0"), "b c")
	m.expect("c", 0, "c@0")
	m.expectLeftOut(m.expect(late, 0, gateCall, "b@0"), "a c")
	m.expectLeftOut(m.expect(late, 0, gateCall, "a@1"), "c b")
	m.expectLeftOut(m.expect(late, 0, gateCall, "c@1"), "b a")
}

func TestCIWithoutStampsChoosesByTheNumberOfCommits(t *testing.T) {
	newCIMachine(t).expect("COMMITS=7", 0, gateCall, "b@2", "c@2", "a@2")
}

func TestCIRepeatsAFailedSliceFirst(t *testing.T) {
	m := newCIMachine(t)
	m.expectLeftOut(m.expect("FAILS=SLICE=b", 1, gateCall, "a@0", "b@0"), "c")
	// Without the failure, two further commits would put c first.
	m.expectLeftOut(m.expect("COMMITS=2 "+late, 0, gateCall, "b@0"), "c a")
	m.expect("a FAILS=SLICE=a", 1, "a@1")
	m.expectLeftOut(m.expect(late, 0, gateCall, "a@1"), "c b")
}

func TestCIRunsNoSliceAfterAFailedGate(t *testing.T) {
	m := newCIMachine(t)
	m.expectLeftOut(m.expect("FAILS=test-race", 1, gateCall), "a b c")
}

func TestCIRunsTheStagesThatAreNamed(t *testing.T) {
	m := newCIMachine(t)
	m.expect("lint test servers releases", 0, "lint", "demo test", "test-servers", "test-releases")
	m.expect("b gate "+late, 0, "b@0", gateCall)
	m.expect("b OUTBOXGEN_TEST_TURN=5", 0, "b@5")
	m.expect("b", 0, "b@1")
	m.expect("all OUTBOXGEN_TEST_TURN=1 "+late, 0, gateCall+"@all", "a@all", "b@all", "c@all")
	m.expect("lint unknown", 2)
	m.expect("a OUTBOXGEN_TEST_TURN=odd", 2)
}
