//go:build !unix

package sqlc

import "os/exec"

// This system cannot signal a process group, so stopping a command does not stop its children.

func inGroup(*exec.Cmd) {}

func interruptGroup(cmd *exec.Cmd) error { return cmd.Process.Kill() }

func killGroup(*exec.Cmd) {}
