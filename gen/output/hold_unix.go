//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package output

import (
	"errors"
	"syscall"
)

// tryHold locks the directory itself, so there is no lock file that could be left behind or
// committed. It returns errHeld if another run has a conflicting lock.
func (d Dir) tryHold(exclusive bool) (release func(), err error) {
	f, err := d.Open(".")
	if err != nil {
		return nil, d.describe(".", err)
	}
	how := syscall.LOCK_SH
	if exclusive {
		how = syscall.LOCK_EX
	}
	for {
		err = syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB)
		if !errors.Is(err, syscall.EINTR) {
			break
		}
	}
	if errors.Is(err, syscall.EWOULDBLOCK) {
		_ = f.Close()
		return nil, errHeld
	}
	// Any other error means that this file system has no locks.
	return func() {
		// Closing is not enough, because a child process that is starting shares the lock.
		_ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN)
		_ = f.Close()
	}, nil
}
