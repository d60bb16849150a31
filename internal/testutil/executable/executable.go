// Package executable builds the programs that tests run.
package executable

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// Build returns the test's own copy of a program. The last argument is the program's package, and
// the others are build flags. The go command runs in dir, with env added to its environment.
//
// Build has go run copy the program instead of running it, because go build does not cache
// executables. The path that go tool -n prints is not safe to run, because another test's go
// command may still be writing that file of the build cache.
func Build(t *testing.T, dir string, env []string, args ...string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "program")
	run := append([]string{"run", "-exec", `sh -c 'cp "$0" "$OUT"'`}, args...)

	cmd := exec.CommandContext(t.Context(), "go", run...)
	cmd.Dir = dir
	cmd.Env = append(append(cmd.Environ(), env...), "OUT="+program)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", args, err, out)
	}
	return program
}

// Outboxgen returns the generator of the checkout that contains dir.
func Outboxgen(t *testing.T, dir string) string {
	t.Helper()
	return Build(t, dir, nil, "github.com/outboxgen/outboxgen/cmd/outboxgen")
}

// SQLC returns the sqlc that the module in the directory tools pins.
func SQLC(t *testing.T, tools string) string {
	t.Helper()
	return Build(t, tools, []string{"GOWORK=off"}, "github.com/sqlc-dev/sqlc/cmd/sqlc")
}
