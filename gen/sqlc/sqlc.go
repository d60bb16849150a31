// Package sqlc runs sqlc as a child process. Used as a library, sqlc exits on errors and requires
// several hundred megabytes of modules.
//
// The package is part of the generator, and is outside the compatibility promise.
package sqlc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// The sqlc package, and the tested version, which is also the oldest that is accepted.
const (
	pkg           = "github.com/sqlc-dev/sqlc/cmd/sqlc"
	TestedVersion = "v1.31.1"
)

// Command describes how to run sqlc.
type Command struct {
	Args    []string      // the program and any arguments before sqlc's own
	Dir     string        // working directory; "" for the current one
	Env     []string      // added to the environment
	Timeout time.Duration // time limit for one run
	Builds  bool          // go may have to build sqlc first
	Instead error         // why sqlc on PATH was rejected, or nil
	// Notice, if not nil, is called once when a run is slow and go may be building sqlc.
	Notice func()
}

// Time limits for sqlc. A run takes about a second, or minutes if go has to build sqlc first.
const (
	runTimeout   = 5 * time.Minute
	buildTimeout = 15 * time.Minute
	noticeDelay  = time.Second     // before Notice is called
	grace        = 3 * time.Second // between interrupting sqlc and killing it
)

// String returns the command line.
func (c Command) String() string { return strings.Join(c.Args, " ") }

// Compile runs sqlc in a new directory under temp, or under the system's temporary directory if
// temp is "" or a path that sqlc cannot use. It returns the generated files by name. The input
// must include a sqlc.yaml that writes them to its own directory. SQL errors are returned as a
// *CompileError. When ctx is done, sqlc and its child processes are stopped.
func (c Command) Compile(
	ctx context.Context, temp string, files map[string][]byte,
) (map[string][]byte, error) {
	if err := c.checkVersion(ctx); err != nil {
		return nil, err
	}
	c.Builds = false // checkVersion has run sqlc, so it is already built.

	// sqlc makes its input's paths absolute, and then takes a path with these for a pattern.
	if strings.ContainsAny(temp, "*?[]") {
		temp = ""
	}
	dir, err := os.MkdirTemp(temp, "outboxgen-sqlc-")
	if err != nil {
		return nil, fmt.Errorf("sqlc: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	for name, data := range files {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			return nil, fmt.Errorf("sqlc: %w", err)
		}
	}
	if _, err := c.run(ctx, "generate", "--file", filepath.Join(dir, "sqlc.yaml")); err != nil {
		return nil, asCompileError(err)
	}
	return readOutput(dir)
}

// readOutput returns the files in dir that sqlc can generate: Go and JSON.
func readOutput(dir string) (map[string][]byte, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("sqlc: %w", err)
	}

	made := map[string][]byte{}
	for _, e := range entries {
		if ext := filepath.Ext(e.Name()); ext != ".go" && ext != ".json" {
			continue
		}
		if made[e.Name()], err = os.ReadFile(filepath.Join(dir, e.Name())); err != nil {
			return nil, fmt.Errorf("sqlc: %w", err)
		}
	}
	if len(made) == 0 {
		return nil, errors.New("sqlc: succeeded but generated no Go files")
	}
	return made, nil
}

// run starts sqlc and returns its output. A failure's error is a *runError.
func (c Command) run(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	argv := append(c.Args[:len(c.Args):len(c.Args)], args...)
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir = c.Dir
	cmd.Env = append(os.Environ(), c.Env...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	inGroup(cmd)
	cmd.Cancel = func() error { return interruptGroup(cmd) }
	cmd.WaitDelay = grace
	err := c.wait(cmd)
	if ctx.Err() != nil {
		killGroup(cmd)
	}
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return "", fmt.Errorf("sqlc: %q took longer than %v", c, c.Timeout)
	case ctx.Err() != nil:
		return "", context.Cause(ctx)
	case err != nil:
		return "", &runError{command: c.String(), stderr: stderr.String(), err: err}
	}
	return stdout.String(), nil
}

// wait runs a command. If go may be building sqlc, it calls c.Notice after noticeDelay.
func (c Command) wait(cmd *exec.Cmd) error {
	if !c.Builds || c.Notice == nil {
		return cmd.Run()
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Run() }()
	select {
	case err := <-ended:
		return err
	case <-time.After(noticeDelay):
		c.Notice()
		return <-ended
	}
}

// runError is a run of sqlc that failed.
type runError struct {
	command, stderr string
	err             error
}

func (e *runError) Error() string {
	said := strings.TrimSpace(e.stderr)
	if said == "" {
		return fmt.Sprintf("sqlc: %q: %v", e.command, e.err)
	}
	return fmt.Sprintf("sqlc: %q: %v\n%s", e.command, e.err, said)
}

func (e *runError) Unwrap() error { return e.err }
