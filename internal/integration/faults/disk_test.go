//go:build unix && servers

package faults_test

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// disk is a file system in memory that can be made too small.
type disk struct{ dir string }

// mountDisk mounts one at $1 until its standard input ends, as it does with the test.
const mountDisk = `mkdir "$1" && mount -t tmpfs -o size=8g,mode=1777 outboxgen-faults "$1" || exit 1
echo mounted
read -r _
umount -l "$1" || umount "$1"`

// fillDisk leaves a few kilobytes at $1.
const fillDisk = `used=$(df -kP "$1" | awk 'NR == 2 { print $3 }')
mount -o remount,size=$((used + 64))k "$1"`

// openDisk returns nil, and says so in the log, if this process has no right to mount.
func openDisk(w *world) *disk {
	w.Helper()
	d := &disk{dir: filepath.Join(w.dir, "disk")}
	must(w.T, os.Chmod(w.dir, 0o711)) // the server may be another user's
	cmd := exec.Command("/bin/sh", "-c", mountDisk, "sh", d.dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // without interrupts from the terminal
	var refusal strings.Builder
	cmd.Stderr = &refusal
	lifeline, err := cmd.StdinPipe()
	must(w.T, err)
	stdout, err := cmd.StdoutPipe()
	must(w.T, err)
	must(w.T, cmd.Start())
	if answer, _ := bufio.NewReader(stdout).ReadString('\n'); answer != "mounted\n" {
		_ = cmd.Wait()
		w.Logf("left out, since no file system can be mounted here: a full disk (%s)",
			strings.TrimSpace(refusal.String()))
		return nil
	}
	w.Cleanup(func() {
		_ = lifeline.Close()
		_ = cmd.Wait()
	})
	return d
}

// path returns where a server is to have its files. A missing disk has the default, "".
func (d *disk) path() string {
	if d == nil {
		return ""
	}
	return d.dir
}

// fill leaves no room, except for what the server's files get by the time they are counted.
func (d *disk) fill(w *world) {
	w.Helper()
	w.eventually("the disk is full", func() bool {
		return exec.Command("/bin/sh", "-c", fillDisk, "sh", d.dir).Run() == nil
	})
}

func (d *disk) free(w *world) {
	w.Helper()
	must(w.T, exec.Command("mount", "-o", "remount,size=8g", d.dir).Run())
}
