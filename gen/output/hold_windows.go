package output

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// Flags and errors of Windows that package syscall does not name.
const (
	deleteOnClose    = 0x04000000
	sharingViolation = syscall.Errno(32)
	deletePending    = syscall.Errno(303)
)

// tryHold opens a lock file without sharing, so the lock is always exclusive. Windows cannot lock a
// directory, so the file is in the temporary directory, and is named after a hash of d's path.
// Windows removes the file when it is closed or the process ends.
func (d Dir) tryHold(bool) (release func(), err error) {
	sum := sha256.Sum256([]byte(strings.ToLower(d.Root.Name())))
	name := filepath.Join(os.TempDir(), "outboxgen-"+hex.EncodeToString(sum[:8])+".hold")
	p, err := syscall.UTF16PtrFromString(name)
	if err != nil {
		return nil, err
	}
	h, err := syscall.CreateFile(p, syscall.GENERIC_WRITE, 0, nil, syscall.OPEN_ALWAYS,
		deleteOnClose, 0)
	switch {
	case err == nil:
		return func() { _ = syscall.CloseHandle(h) }, nil
	case errors.Is(err, sharingViolation), errors.Is(err, deletePending):
		return nil, errHeld
	case errors.Is(err, syscall.ERROR_ACCESS_DENIED) && isTempDirWritable():
		return nil, errHeld // Windows also denies access to a file that it is removing.
	default:
		return func() {}, nil
	}
}

// isTempDirWritable reports whether this process can create a temporary file.
func isTempDirWritable() bool {
	f, err := os.CreateTemp("", "outboxgen-*")
	if err != nil {
		return false
	}
	_ = f.Close()
	_ = os.Remove(f.Name())
	return true
}
