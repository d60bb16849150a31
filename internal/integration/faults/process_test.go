//go:build unix && servers

package faults_test

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// process is one of an installation's processes, which is killed and started again.
type process struct {
	name string // such as relay 2
	role string
	app  string // a key of applications
	env  []string
	log  string // the file of what it writes to standard error, over all its lives

	cmd   *exec.Cmd
	stdin io.Closer
	ended chan struct{}
}

func (p *process) start(t *testing.T) {
	t.Helper()
	log, err := os.OpenFile(p.log, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	must(t, err)
	defer func() { _ = log.Close() }()
	p.cmd = exec.Command(os.Args[0])
	p.cmd.Env = append(append(os.Environ(), p.env...), envRole+"="+p.role,
		envApp+"="+p.app)
	p.cmd.Stderr = log
	p.stdin, err = p.cmd.StdinPipe()
	must(t, err)
	must(t, p.cmd.Start())
	cmd, ended := p.cmd, make(chan struct{})
	p.ended = ended
	go func() {
		_ = cmd.Wait()
		close(ended)
	}()
}

// kill ends the process by SIGKILL, and fails the test if it has ended by itself.
func (p *process) kill(t *testing.T) {
	t.Helper()
	select {
	case <-p.ended:
		t.Fatalf("%s has ended by itself: %v; see %s", p.name, p.cmd.ProcessState,
			filepath.Base(p.log))
	default:
	}
	must(t, p.cmd.Process.Kill())
	p.await(t)
}

// stop ends the process in an orderly way.
func (p *process) stop(t *testing.T) {
	t.Helper()
	_ = p.stdin.Close()
	p.await(t)
	if !p.cmd.ProcessState.Success() {
		t.Errorf("%s did not end in an orderly way: %v; see %s", p.name, p.cmd.ProcessState,
			filepath.Base(p.log))
	}
}

func (p *process) await(t *testing.T) {
	t.Helper()
	select {
	case <-p.ended:
	case <-time.After(patience):
		_ = p.cmd.Process.Signal(syscall.SIGQUIT) // it writes what it is doing
		<-p.ended
		t.Errorf("%s did not end in %v; see %s", p.name, patience, filepath.Base(p.log))
	}
}

// freeze stops the process until it is killed. It must not be stalled.
func (p *process) freeze(t *testing.T) {
	t.Helper()
	must(t, p.cmd.Process.Signal(syscall.SIGSTOP))
	err := error(syscall.EINTR)
	for err == syscall.EINTR {
		_, err = syscall.Wait4(p.cmd.Process.Pid, nil, syscall.WUNTRACED, nil)
	}
	must(t, err)
}

// stall stops the process for longer than a lease.
func (w *world) stall(p *process) {
	w.Helper()
	process := p.cmd.Process
	must(w.T, process.Signal(syscall.SIGSTOP))
	w.after(lease+lease/2, func() {
		_ = process.Signal(syscall.SIGCONT) // it may have been killed meanwhile
	})
}

// addProcess starts another process of the installation.
func (w *world) addProcess(role string, number int) {
	w.Helper()
	name := fmt.Sprint(role, " ", number)
	p := &process{
		name: name, role: role, app: w.database.application(),
		log: filepath.Join(w.dir, fmt.Sprint(role, "-", number, ".log")),
		env: []string{
			envDatabase + "_FILE=" + w.mountSecret(name, w.database.address(w, name)),
			envLedger + "=" + string(w.ledger),
		},
	}
	switch {
	case role != "producer":
		p.env = append(p.env, envBroker+"="+w.broker.address(w, name))
	case *goal > 0:
		p.env = append(p.env, envPause+"=10ms")
	default: // the short form leaves the processors to other tests
		p.env = append(p.env, envPause+"=400ms")
	}
	p.start(w.T)
	w.processes = append(w.processes, p)
}

// of returns the processes that have a role.
func (w *world) of(role string) (list []*process) {
	for _, p := range w.processes {
		if p.role == role {
			list = append(list, p)
		}
	}
	return list
}
