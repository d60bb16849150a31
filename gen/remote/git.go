// Package remote reads catalogues from other directories, git commits and Go modules.
//
// The package is part of the generator, and is outside the compatibility promise.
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

// waitDelay limits the wait for a command's output after the command has exited or was cancelled.
// Its child processes, such as git's transports, may outlive it and keep the pipes open.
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

// ofRepository lists the environment variables with which git tells a hook where its repository is.
var ofRepository = []string{
	"GIT_DIR", "GIT_WORK_TREE", "GIT_COMMON_DIR", "GIT_PREFIX", "GIT_INDEX_FILE", "GIT_NAMESPACE",
	"GIT_OBJECT_DIRECTORY", "GIT_ALTERNATE_OBJECT_DIRECTORIES",
}

// environment returns the process's environment without the variables in ofRepository. Git then
// finds the repository from its working directory, even if outboxgen runs in a hook.
func environment() []string {
	return slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.Contains(ofRepository, name)
	})
}

// subcommand returns the first argument that is not an option.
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
