//go:build unix

package sqlc

import (
	"os/exec"
	"syscall"
)

// inGroup makes a command start in a new process group, so that a signal also reaches its children,
// such as the compilers and the sqlc that go tool starts.
func inGroup(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
}

// interruptGroup asks all processes of a command to end, so that go removes its temporary files.
func interruptGroup(cmd *exec.Cmd) error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }

// killGroup kills any processes of a command that remain after interruptGroup.
func killGroup(cmd *exec.Cmd) {
	if cmd.Process != nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	}
}
