package sqlc

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/outboxgen/outboxgen/gen/gomod"
	"github.com/outboxgen/outboxgen/gen/output"
)

const installCommand = "go install " + pkg + "@" + TestedVersion

// Find locates sqlc. It uses path if that is not empty, and otherwise prefers sqlc on PATH, which
// needs no build. If that is missing or too old, it uses `go tool sqlc` from the module containing
// dir, an enclosing module in the same repository, or the tools/go.mod of either.
func Find(ctx context.Context, path, dir string) (Command, error) {
	if path != "" {
		return program(path, "--sqlc")
	}
	reason := ErrMissing
	if onPath, err := program("sqlc", "PATH"); err == nil {
		reason = onPath.checkVersion(ctx)
		if reason == nil {
			return onPath, nil
		}
	}
	tool, ok := findTool(dir)
	if !ok {
		return Command{}, reason
	}
	if reason != ErrMissing {
		tool.Instead = reason
	}
	return tool, nil
}

func findTool(dir string) (Command, bool) {
	tool := Command{Args: []string{"go", "tool", "sqlc"}, Timeout: buildTimeout, Builds: true}
	for ; ; dir = filepath.Dir(dir) {
		if tool.Dir = dir; listsTool(filepath.Join(dir, "go.mod")) {
			return tool, true
		}
		// Running inside tools/ needs no enclosing module. GOWORK=off lets it work even in a
		// workspace that omits tools/.
		if tools := filepath.Join(dir, "tools"); listsTool(filepath.Join(tools, "go.mod")) {
			tool.Dir, tool.Env = tools, []string{"GOWORK=off"}
			return tool, true
		}
		if _, err := os.Stat(filepath.Join(dir, ".git")); err == nil || dir == filepath.Dir(dir) {
			return Command{}, false
		}
	}
}

// ErrMissing is returned when sqlc cannot be found. Its text explains how to install it.
var ErrMissing = fmt.Errorf(`sqlc: not found, but needed to compile the generated SQL.
Install it in one of these ways:
  %s
  go get -tool %s@%s   (in the service's module, or in tools/go.mod)
or pass --sqlc PATH`, installCommand, pkg, TestedVersion)

// program returns the command for the executable at path, or an error that mentions from, the
// path's origin. It makes the path absolute, so that the command works from any directory.
func program(path, from string) (Command, error) {
	found, err := exec.LookPath(path)
	if err == nil {
		found, err = filepath.Abs(found)
	}
	if err != nil {
		return Command{}, fmt.Errorf("sqlc: %s: %w", from, err)
	}
	return Command{Args: []string{found}, Timeout: runTimeout}, nil
}

func listsTool(file string) bool {
	data, err := output.ReadFile(file)
	return err == nil && slices.Contains(gomod.Parse(data).Tools, pkg)
}
