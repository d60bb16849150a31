// Package remote reads catalogues from other directories, git commits and Go modules.
package remote

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// Repository is the path of a directory in a git repository.
type Repository string

// waitDelay is how long a command that is interrupted may go on. What it has started, such as git's
// transports, may outlive it.
const waitDelay = time.Second

// Git runs git in the directory and returns its output.
func (r Repository) Git(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "git", args...)
	cmd.Dir = string(r)
	cmd.Env = append(environment(), "GIT_TERMINAL_PROMPT=0")
	cmd.WaitDelay = waitDelay
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return nil, errors.New("git is not installed: specify a directory or file instead")
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case err != nil:
		return nil, fmt.Errorf("git %s: %w: %s", subcommand(args), err,
			strings.TrimSpace(stderr.String()))
	}
	return out, nil
}

// ofRepository are the variables by which git tells its hooks where their repository is.
var ofRepository = []string{
	"GIT_DIR", "GIT_WORK_TREE", "GIT_COMMON_DIR", "GIT_PREFIX", "GIT_INDEX_FILE", "GIT_NAMESPACE",
	"GIT_OBJECT_DIRECTORY", "GIT_ALTERNATE_OBJECT_DIRECTORIES",
}

// environment returns that of the process without what names a repository: the directory does.
func environment() []string {
	return slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.Contains(ofRepository, name)
	})
}

// subcommand returns the first argument that is no option.
func subcommand(args []string) string {
	return args[slices.IndexFunc(args, func(a string) bool { return !strings.HasPrefix(a, "-") })]
}

// Commit resolves ref to a commit hash. If a shallow clone lacks it, the error explains how to
// fetch it.
func (r Repository) Commit(ctx context.Context, ref string) (string, error) {
	out, err := r.Git(ctx, "rev-parse", "--verify", "--quiet", "--end-of-options", ref+"^{commit}")
	if err == nil {
		return strings.TrimSpace(string(out)), nil
	}
	shallow, inside := r.Git(ctx, "rev-parse", "--is-shallow-repository")
	switch {
	case ctx.Err() != nil:
		return "", context.Cause(ctx)
	case inside != nil:
		return "", fmt.Errorf("%w: %w", ErrNoRepository, inside)
	case strings.TrimSpace(string(shallow)) == "true":
		branch := strings.TrimPrefix(ref, "origin/")
		return "", fmt.Errorf("this shallow clone does not contain it: run \"git fetch --depth=1 "+
			"origin %s\" and compare with FETCH_HEAD, or clone the full history (fetch-depth: 0 "+
			"in GitHub's checkout)", branch)
	default:
		return "", ErrNoRevision
	}
}

// Errors returned by Commit.
var (
	ErrNoRepository = errors.New("not a git repository")
	ErrNoRevision   = errors.New("not a known git revision")
)
