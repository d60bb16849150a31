package leaks

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
)

// envSample makes the test binary run under [Main], and says what its test does.
const envSample = "OUTBOXGEN_TEST_LEAKS_SAMPLE"

func TestMain(m *testing.M) {
	if os.Getenv(envSample) != "" {
		Main(m)
	}
	os.Exit(m.Run()) // without the check, because this package's tests leak on purpose
}

func TestALeakOrAFailedTestFailsTheBinary(t *testing.T) {
	if sample := os.Getenv(envSample); sample != "" {
		actAsSample(t, sample)
		return
	}

	for _, c := range []struct {
		sample            string
		fails, showsStack bool
	}{
		{sample: "passes"},
		{sample: "leaks", fails: true, showsStack: true},
		{sample: "fails", fails: true},
		{sample: "leaks and fails", fails: true},
	} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(cmd.Environ(), envSample+"="+c.sample)
		out, err := cmd.CombinedOutput()

		if (err != nil) != c.fails || strings.Contains(string(out), "waitForEver") != c.showsStack {
			t.Errorf("want %+v, but got the error %v and the output:\n%s", c, err, out)
		}
	}
}

func actAsSample(t *testing.T, sample string) {
	if strings.Contains(sample, "leaks") {
		go waitForEver()
		eventually.True(t, "the goroutine is blocked", func() bool { return check() != nil })
	}
	if strings.Contains(sample, "fails") {
		t.Fail()
	}
}
