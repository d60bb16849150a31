package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"

	"github.com/outboxgen/outboxgen/gen"
	"github.com/outboxgen/outboxgen/gen/layout"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// neighbourhood finds the other catalogues of a repository during one run. It searches the
// repository at most once, and reads each lock once.
type neighbourhood struct {
	*compile
	home           string
	locks          map[string]*lock.Lock // by directory; nil if it has none
	writingUpwards func() []string
}

func (c *compile) neighbourhood() neighbourhood {
	home := filepath.Dir(c.path)
	return neighbourhood{
		compile: c, home: home, locks: map[string]*lock.Lock{},
		writingUpwards: sync.OnceValue(func() []string {
			return layout.WritingUpwards(realPath(layout.Top(home)))
		}),
	}
}

func (h neighbourhood) lockIn(dir string) (l *lock.Lock, err error) {
	l, isRead := h.locks[dir]
	if !isRead {
		if l, err = lockIn(dir); err == nil {
			h.locks[dir] = l
		}
	}
	return l, err
}

// neighbours returns the other catalogues that may write into an output directory.
func (h neighbourhood) neighbours(name string) (found []gen.Neighbour, _ error) {
	for _, dir := range h.candidates(name) {
		if sameDir(dir, h.home) {
			continue
		}
		l, err := h.lockIn(dir)
		if err != nil {
			return nil, err
		}
		if l != nil {
			n := gen.Neighbour{Catalogue: h.nameOf(filepath.Join(dir, l.Catalogue)), Lock: l}
			n.Has = func(theirs, ours string) bool {
				return sameDir(below(dir, theirs), below(h.home, ours))
			}
			found = append(found, n)
		}
	}
	return found, nil
}

// candidates returns the directories whose catalogues could write into name, an output directory.
// These are name and its parents, up to the top of the repository.
//
// A catalogue elsewhere can reach name through "..". Finding those means reading every directory,
// so it is done only if name is outside home, or exists before the catalogue has written there.
func (h neighbourhood) candidates(name string) []string {
	dir := realPath(below(h.home, name))
	searchesAll := !filepath.IsLocal(name) || exists(dir) && !h.hasWrittenIn(name)
	dirs := []string{dir}
	for !isRepository(dir) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
		dirs = append(dirs, dir)
	}
	if searchesAll {
		for _, dir := range h.writingUpwards() {
			if !slices.Contains(dirs, dir) {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs
}

// hasWrittenIn reports whether the catalogue's own lock lists a file in an output directory.
func (h neighbourhood) hasWrittenIn(dir string) bool {
	own, _ := h.lockIn(h.home) // Generating reports any error.
	if own == nil {
		return false
	}
	files := slices.Collect(maps.Keys(own.Files))
	for _, m := range own.Migrations {
		files = append(files, m.File)
	}
	return slices.ContainsFunc(files, func(file string) bool { return path.Dir(file) == dir })
}

// lockIn reads the lock in a directory. It returns nil if there is none, or if the catalogue that
// the lock names is no longer there.
func lockIn(dir string) (*lock.Lock, error) {
	file := filepath.Join(dir, lock.Name)
	info, err := os.Stat(file)
	if err != nil || !info.Mode().IsRegular() {
		return nil, nil // There is no lock that can be read.
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	l, err := lock.Parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.ToSlash(dir), err)
	}
	if _, err := os.Stat(below(dir, l.Catalogue)); l.Catalogue == "" || err != nil {
		return nil, nil // The lock was left behind when its catalogue moved away.
	}
	return l, nil
}

// below joins dir and a slash-separated name into a path of the operating system.
func below(dir, name string) string { return filepath.Join(dir, filepath.FromSlash(name)) }

// isRepository reports whether a directory is the root of a git repository.
func isRepository(dir string) bool { return exists(filepath.Join(dir, ".git")) }

func exists(file string) bool {
	_, err := os.Lstat(file)
	return err == nil
}

// contains reports whether file is dir or is below it. Both are absolute paths.
func contains(dir, file string) bool {
	name, err := filepath.Rel(dir, file)
	return err == nil && filepath.IsLocal(name)
}

// sameDir reports whether two paths lead to the same directory, allowing for symbolic links and for
// file systems that ignore case. Directories that do not exist yet are compared by name.
func sameDir(a, b string) bool {
	one, errA := os.Stat(a)
	other, errB := os.Stat(b)
	if errA == nil && errB == nil {
		return os.SameFile(one, other)
	}
	return errA != nil && errB != nil && realPath(a) == realPath(b)
}

// realPath resolves the symbolic links of the part of a path that exists.
func realPath(path string) string {
	real, err := filepath.EvalSymlinks(path)
	if errors.Is(err, fs.ErrNotExist) && path != filepath.Dir(path) {
		return filepath.Join(realPath(filepath.Dir(path)), filepath.Base(path))
	}
	if err != nil {
		return path
	}
	return real
}

// nameOf returns the path that messages show for a file. If possible, the path is relative to the
// directory that the command runs in.
func (c *compile) nameOf(file string) string {
	if relative, err := filepath.Rel(realPath(absolute(c.env, ".")), file); err == nil {
		return filepath.ToSlash(relative)
	}
	return filepath.ToSlash(file)
}
