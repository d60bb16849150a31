//go:build !(darwin || dragonfly || freebsd || linux || netbsd || openbsd || windows)

package output

// tryHold always succeeds without locking, because this system has no suitable file locks.
func (d Dir) tryHold(bool) (release func(), err error) { return func() {}, nil }
