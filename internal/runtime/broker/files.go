package broker

import (
	"log/slog"
	"os"
	"sync"
)

// This file keeps credentials up to date with the files that they come from.

var pipes sync.Map // from a path to a function that returns the pipe's contents

// ReadSecretFile is like os.ReadFile, but remembers the contents of a pipe. A second read of a pipe
// would return nothing, or wait for ever.
func ReadSecretFile(path string) ([]byte, error) {
	read := func() ([]byte, error) { return os.ReadFile(path) }
	if info, err := os.Stat(path); err != nil || info.Mode()&os.ModeNamedPipe == 0 {
		return read()
	}
	once, _ := pipes.LoadOrStore(path, sync.OnceValues(read))
	return once.(func() ([]byte, error))()
}

// RotatingFiles maps the paths of files to their contents.
type RotatingFiles map[string]string

// Refresh reads the files again, and reports whether any has changed. A missing or empty file keeps
// its contents, because it is probably being replaced. So does a pipe, which can be read only once.
func (f RotatingFiles) Refresh() (changed bool) {
	for path, old := range f {
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
			continue
		}
		if data, err := os.ReadFile(path); err == nil && len(data) > 0 && string(data) != old {
			f[path] = string(data)
			changed = true
		}
	}
	return changed
}

// FollowFiles returns a function that returns value until one of the files changes, and then the
// result of load. If load fails, as it does when a certificate is replaced before its key, the
// previous value stays in use. The error is logged, so it must contain no secret.
//
// The function is safe for concurrent use. Only load may use files after this call.
func FollowFiles[T any](files RotatingFiles, value T, load func() (T, error)) func() T {
	var mu sync.Mutex
	return func() T {
		mu.Lock()
		defer mu.Unlock()
		if !files.Refresh() {
			return value
		}
		loaded, err := load()
		if err != nil {
			slog.Warn("a changed secret file is invalid; keeping the previous value", "error", err)
			return value
		}
		value = loaded
		return value
	}
}
