// Package memdir gives tests a directory in which syncing a file costs nothing. A store on SQLite
// syncs each of its commits, whatever the connection's settings say.
package memdir

import (
	"os"
	"testing"
)

// New is like t.TempDir, but prefers a file system in memory.
func New(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "outboxgen-test-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}
