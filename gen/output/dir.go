package output

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"
)

// MaxBytes is the maximum size of a file that this package reads.
const MaxBytes = 64 << 20

// Dir is the directory to which a plan applies. Paths cannot escape it, even through symbolic
// links, unless it comes from OpenWithin.
type Dir struct {
	*os.Root
	Name string // slash-separated name for messages; "" or "." omits it

	outer *os.Root // confines paths that start with ".."; nil if they are refused
	at    string   // the path from outer to the directory
}

// Display returns the name to use in messages for a file in d.
func (d Dir) Display(name string) string { return path.Join(d.Name, name) }

// describe returns err with the file's display name in place of the operation and path that the
// file system reported.
func (d Dir) describe(name string, err error) error {
	return fmt.Errorf("%s: %w", d.Display(name), Reason(err))
}

// Reason strips the operation and file name from a file system error.
func Reason(err error) error {
	if inner, ok := errors.AsType[*fs.PathError](err); ok {
		return inner.Err
	} else if link, ok := errors.AsType[*os.LinkError](err); ok {
		return link.Err
	}
	return err
}

// FS returns a read-only view of d. It opens only regular files of at most MaxBytes, because
// reading a FIFO or device might never finish.
func (d Dir) FS() fs.FS { return regularFS{d.resolveFS} }

// DirFS returns a file system rooted at the named directory, with the limits of Dir.FS. It follows
// symbolic links, and paths can start with "..".
func DirFS(name string) fs.FS {
	return regularFS{func(file string) (fs.FS, string, error) {
		dir := name
		for leadsUp(file) {
			dir, file = filepath.Join(dir, ".."), path.Join(".", file[len(".."):])
		}
		return os.DirFS(dir), file, nil
	}}
}

type regularFS struct {
	// resolve returns the file system that holds a file, and the file's name there.
	resolve func(name string) (fs.FS, string, error)
}

func (r regularFS) Open(name string) (fs.File, error) {
	info, err := r.Stat(name)
	if err == nil && !info.IsDir() {
		err = readable(info)
	}
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: Reason(err)}
	}
	files, name, _ := r.resolve(name) // Stat has reported any error.
	return files.Open(name)
}

func (r regularFS) Stat(name string) (fs.FileInfo, error) {
	files, name, err := r.resolve(name)
	if err != nil {
		return nil, err
	}
	return fs.Stat(files, name)
}

// readable returns an error if a file is not a regular file, or is larger than MaxBytes.
func readable(info fs.FileInfo) error {
	switch {
	case !info.Mode().IsRegular():
		return fmt.Errorf("%s, not a regular file: move it away", Kind(info.Mode()))
	case info.Size() > MaxBytes:
		return fmt.Errorf("file has %d bytes, over the limit of %d: move it away", info.Size(),
			MaxBytes)
	}
	return nil
}

// ReadFile reads the named file, with the limits of Dir.FS. It follows symbolic links. Errors do
// not include the file name.
func ReadFile(name string) ([]byte, error) {
	info, err := os.Stat(name)
	if err == nil {
		err = readable(info)
	}
	if err != nil {
		return nil, Reason(err)
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, Reason(err)
	}
	defer func() { _ = f.Close() }()
	return io.ReadAll(io.LimitReader(f, MaxBytes))
}

// Kind describes the type of a non-regular file, such as "a named pipe".
func Kind(m fs.FileMode) string {
	switch {
	case m.IsDir():
		return "a directory"
	case m&fs.ModeSymlink != 0:
		return "a symbolic link"
	case m&fs.ModeNamedPipe != 0:
		return "a named pipe"
	case m&fs.ModeSocket != 0:
		return "a socket"
	case m&fs.ModeDevice != 0:
		return "a device"
	default:
		return "a special file"
	}
}

// errHeld says that another run holds the directory.
var errHeld = errors.New("directory is locked by another outboxgen run")

// holdInterval is how often a waiting run tries again.
const holdInterval = 50 * time.Millisecond

// Hold locks the directory until release is called or the process exits. Non-exclusive locks can be
// shared. If another run holds a conflicting lock, Hold calls waiting once and blocks until the
// lock is free or ctx is done. It needs no write permission and leaves no files.
//
// Where locks are unsupported, Hold returns immediately without locking.
func (d Dir) Hold(ctx context.Context, exclusive bool, waiting func()) (release func(), err error) {
	for told := false; ; told = true {
		release, err := d.tryHold(exclusive)
		if !errors.Is(err, errHeld) {
			return release, err
		}
		if !told {
			waiting()
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(holdInterval):
		}
	}
}
