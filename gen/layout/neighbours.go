package layout

import (
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"

	"github.com/outboxgen/outboxgen/gen"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// neighbourhood finds the other catalogues of a repository during one run. It searches the
// repository at most once, and reads each lock once.
type neighbourhood struct {
	nameOf         func(file string) string
	home           string
	locks          map[string]*lock.Lock // by directory; nil if it has none
	writingUpwards func() []string
}

// Neighbours returns the function for [gen.Input.Neighbours]. home is the catalogue's directory,
// and nameOf gives the name that messages show for a file.
func Neighbours(home string, nameOf func(string) string) func(string) ([]gen.Neighbour, error) {
	return neighbourhood{
		nameOf: nameOf, home: home, locks: map[string]*lock.Lock{},
		writingUpwards: sync.OnceValue(func() []string {
			return WritingUpwards(RealPath(Top(home)))
		}),
	}.neighbours
}

func (h neighbourhood) lockOf(dir string) (l *lock.Lock, err error) {
	l, isRead := h.locks[dir]
	if !isRead {
		if l, err = LockIn(dir); err == nil {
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
		l, err := h.lockOf(dir)
		if err != nil {
			return nil, err
		}
		if l != nil {
			n := gen.Neighbour{Catalogue: h.nameOf(filepath.Join(dir, l.Catalogue)), Lock: l}
			n.Has = func(theirs, ours string) bool {
				return sameDir(Below(dir, theirs), Below(h.home, ours))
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
	dir := RealPath(Below(h.home, name))
	searchesAll := !filepath.IsLocal(name) || Exists(dir) && !h.hasWrittenIn(name)
	dirs := []string{dir}
	for !IsRepository(dir) && dir != filepath.Dir(dir) {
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
	own, _ := h.lockOf(h.home) // Generating reports any error.
	if own == nil {
		return false
	}
	files := slices.Collect(maps.Keys(own.Files))
	for _, m := range own.Migrations {
		files = append(files, m.File)
	}
	return slices.ContainsFunc(files, func(file string) bool { return path.Dir(file) == dir })
}

// LockIn reads the lock in a directory. It returns nil if there is none, or if the catalogue that
// the lock names is no longer there.
func LockIn(dir string) (*lock.Lock, error) {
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
	if _, err := os.Stat(Below(dir, l.Catalogue)); l.Catalogue == "" || err != nil {
		return nil, nil // The lock was left behind when its catalogue moved away.
	}
	return l, nil
}
