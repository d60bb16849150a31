package modules

import (
	"context"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/mod/semver"
)

// goTimeout limits a run of the go command, which may be waiting for the network.
const goTimeout = time.Minute

// offline keeps the go command from downloading. Replacing GOFLAGS drops any -mod=mod, with which
// the go command could edit go.mod.
var offline = []string{"GOPROXY=off", "GONOPROXY=none", "GOFLAGS=-buildvcs=false"}

// runGo returns the output of the go command in dir, with further environment variables.
func runGo(ctx context.Context, dir string, variables []string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, goTimeout)
	defer cancel()

	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), variables...)
	cmd.WaitDelay = time.Second // A download that it has started may outlive it.
	out, err := cmd.Output()
	return strings.TrimSpace(string(out)), err
}

// FindPackage returns the directory from which the module around dir imports a package. It returns
// "" if that is unknown, as when the package has not been downloaded.
func FindPackage(ctx context.Context, dir, importPath string) string {
	found, err := runGo(ctx, dir, offline,
		"list", "-e", "-find", "-f", "{{.Dir}}", "--", importPath)
	if err != nil || !filepath.IsAbs(found) {
		return ""
	}
	return found
}

// BuildList returns the version that the module around dir selects of each module, including those
// that its go.mod does not list. It returns nil if the go command cannot tell.
func BuildList(ctx context.Context, dir string) map[string]string {
	// Unlike "go list", this command needs no go.sum. The workspace is turned off because "go get",
	// whose effect the caller predicts, ignores it too.
	graph, err := runGo(ctx, dir, []string{"GOWORK=off"}, "mod", "graph")
	if err != nil {
		return nil
	}

	selected := map[string]string{}
	for requirement := range strings.FieldsSeq(graph) {
		module, version, _ := strings.Cut(requirement, "@")
		if semver.Compare(version, selected[module]) > 0 {
			selected[module] = version
		}
	}
	return selected
}

// Fetch adds further modules of outboxgen at the root module's version, and tidies go.mod.
// It reports whether it succeeded; the go command prints its own errors.
func Fetch(ctx context.Context, dir string, modules []string, stderr io.Writer) bool {
	run := func(args ...string) (string, bool) {
		cmd := exec.CommandContext(ctx, "go", args...)
		cmd.Dir, cmd.Stderr = dir, stderr
		out, err := cmd.Output()
		return strings.TrimSpace(string(out)), err == nil
	}
	version, ok := run("list", "-m", "-f", "{{if not .Replace}}{{.Version}}{{end}}", Root)
	for _, module := range modules {
		if ok && version != "" {
			_, ok = run("get", module+"@"+version)
		}
	}
	if ok {
		_, ok = run("mod", "tidy")
	}
	return ok
}
