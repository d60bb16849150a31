package output_test

import (
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/outboxgen/outboxgen/gen/output"
)

// A child process has a copy of every descriptor between its fork and its exec.
func TestReleaseDoesNotWaitForCopiesOfTheDescriptor(t *testing.T) {
	root, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	dir := output.Dir{Root: root}
	hold := func() (release func()) {
		release, err := dir.Hold(t.Context(), true, func() { t.Fatal("the directory is held") })
		if err != nil {
			t.Fatal(err)
		}
		return release
	}
	release := hold()
	info, _ := root.Stat(".")
	descriptors, _ := filepath.Glob("/proc/self/fd/*")
	copies := 0
	for _, name := range descriptors {
		if target, err := os.Stat(name); err == nil && os.SameFile(target, info) {
			fd, _ := strconv.Atoi(filepath.Base(name))
			if copied, err := syscall.Dup(fd); err == nil {
				defer syscall.Close(copied)
				copies++
			}
		}
	}
	if copies < 2 {
		t.Fatalf("copied %d descriptors, want those of the root and the lock", copies)
	}
	release()
	hold()()
}
