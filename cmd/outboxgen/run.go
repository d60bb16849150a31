package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// The exit codes.
const (
	exitOK       = 0
	exitProblems = 1 // the catalogue has problems, or a command found what it looks for
	exitFailed   = 2 // the command could not do its work
)

// After a signal, the exit code is 128 plus its number: 130 for an interrupt, 143 for SIGTERM.

// Env is the process environment of a command.
type Env struct {
	Dir            string // the base of relative paths; "" for the working directory
	Stdin          io.Reader
	Stdout, Stderr io.Writer
}

// Do runs a command and returns its exit code.
func Do(ctx context.Context, args []string, env Env) int {
	root := newRootCommand(env)
	if len(args) == 0 {
		root.SetOut(env.Stderr)
		_ = root.Help() // It only prints.
		return exitFailed
	}
	root.SetArgs(args)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return explainSingleDash(cmd, args, err)
	})

	var result outcome
	if err := root.ExecuteContext(ctx); err != nil && !errors.As(err, &result) {
		result = outcome{exitFailed, err} // The command line is wrong.
	}
	if signal, ok := errors.AsType[interruption](context.Cause(ctx)); ok {
		return interrupted(env, signal, result.err)
	}
	if result.err != nil {
		fmt.Fprintf(env.Stderr, "outboxgen: %v\n", result.err)
	}
	return result.code
}

// outcome carries the result of an action through cobra, which passes on only an error.
type outcome struct {
	code int
	err  error
}

func (o outcome) Error() string { return fmt.Sprintf("exit code %d: %v", o.code, o.err) }

// withAction makes cmd run action, and returns cmd. An action returns an exit code, and an error if
// it could not do its work. It prints problems in the catalogue itself, as diagnostics.
func withAction(
	cmd *cobra.Command, action func(ctx context.Context, args []string) (int, error),
) *cobra.Command {
	cmd.DisableFlagsInUseLine = true
	cmd.Long = strings.TrimSpace(cmd.Long)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		code, err := action(cmd.Context(), args)
		return outcome{code, err}
	}
	return cmd
}

// failedIf returns exitFailed and err if err is not nil, and exitOK otherwise.
func failedIf(err error) (int, error) {
	if err != nil {
		return exitFailed, err
	}
	return exitOK, nil
}

// interrupted prints the outcome of a command that a signal has stopped, and returns the exit code.
// A command that had begun to move files into place has either moved them all or restored the old
// ones.
func interrupted(env Env, signal interruption, err error) int {
	done := ": nothing was changed"
	if err == nil {
		done = " after the work was complete"
	} else if !errors.Is(err, signal) {
		fmt.Fprintf(env.Stderr, "outboxgen: %v\n", err)
		done = ""
	}
	fmt.Fprintf(env.Stderr, "outboxgen: %v%s\n", signal, done)
	return signal.code()
}
