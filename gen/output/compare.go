package output

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/outboxgen/outboxgen/gen/internal/canonical"
	"github.com/outboxgen/outboxgen/gen/parallel"
)

// Changes lists the differences between a directory and a plan.
type Changes struct {
	Write       []Write
	remove      []Write
	stale       []string // Plan.Stale, including the files that are already gone
	begun, lock *Write
	sums        []Write
}

// Write is a file that is missing or differs.
type Write struct {
	Path    string
	Data    []byte
	Old     []byte      // current contents; nil if the file is missing
	mode    fs.FileMode // the permissions of the existing file
	removal bool        // the file is to be removed
	// sum reports that this run could not generate the file, and that the file is missing or
	// differs from its hash in Plan.Sums. Data is then nil.
	sum bool
}

// Missing reports whether the file does not exist yet.
func (w Write) Missing() bool { return w.Old == nil }

// BySum reports whether the file was compared with its hash from an earlier run, because this run
// could not generate it.
func (w Write) BySum() bool { return w.sum }

// Line returns the 1-based number of the first differing line in the old file, or 0 if there is
// none or it is unknown.
func (w Write) Line() int {
	if w.Missing() || w.sum {
		return 0
	}
	old, next := unix(w.Old), unix(w.Data)
	n := 0
	for n < len(old) && n < len(next) && old[n] == next[n] {
		n++
	}
	return 1 + bytes.Count(old[:n], []byte("\n"))
}

// All returns the files that are missing or differ, including the lock.
func (c *Changes) All() []Write {
	all := append(c.Write[:len(c.Write):len(c.Write)], c.sums...)
	if c.lock != nil {
		all = append(all, *c.lock)
	}
	return all
}

// Remove returns the paths of the files to remove.
func (c *Changes) Remove() []string {
	var names []string
	for _, w := range c.remove {
		names = append(names, w.Path)
	}
	return names
}

// Compare returns the differences between dir and plan. If hand-written files, symbolic links,
// directories or special files are in the way, it returns an error naming them all, along with the
// changes to the other files.
func Compare(dir Dir, plan Plan) (*Changes, error) {
	if err := plan.validate(dir); err != nil {
		return nil, err
	}
	c := &Changes{stale: plan.Stale}
	var errs []error
	type result struct {
		*Write
		err error
	}
	for _, r := range parallel.Map(plan.Files, func(f File) (r result) {
		r.Write, r.err = compareFile(dir, f)
		return r
	}) {
		if r.Write != nil {
			c.Write = append(c.Write, *r.Write)
		}
		errs = append(errs, r.err)
	}
	for _, name := range slices.Sorted(maps.Keys(plan.Sums)) {
		w, err := compareSum(dir, name, plan.Sums[name])
		if w != nil {
			c.sums = append(c.sums, *w)
		}
		errs = append(errs, err)
	}
	for _, name := range plan.Stale {
		w, err := compareStale(dir, name)
		if w != nil && !plan.keeps(dir, name) {
			c.remove = append(c.remove, *w)
		}
		errs = append(errs, err)
	}
	if plan.Lock.Path != "" {
		lock, err := compareFile(dir, plan.Lock)
		c.lock, errs = lock, append(errs, err)
	}
	if c.lock != nil && plan.Begun != nil && len(c.Write)+len(c.remove) > 0 {
		c.begun, _ = compareFile(dir, File{Path: plan.Lock.Path, Data: plan.Begun})
	}
	return c, errors.Join(errs...)
}

// compareFile returns nil if the file is as it should be.
func compareFile(dir Dir, f File) (*Write, error) {
	w, err := current(dir, f.Path)
	if err != nil || !w.Missing() && Same(w.Old, f.Data) {
		return nil, err
	}
	// An empty file may be overwritten: some file systems leave one after a power failure.
	if f.Marker != "" && len(w.Old) > 0 && !HasMarker(w.Old, f.Marker) {
		return nil, fmt.Errorf(
			"%s: not overwritten, since it lacks the comment %q: move or rename it",
			dir.Display(f.Path), f.Marker)
	}
	w.Data = f.Data
	// Ignore a formatter's changes, and keep a header such as a licence. Files without a required
	// marker, such as migrations, do not need this, because the plan already has their layout from
	// the disk. sqlc's Go files are the exception.
	if ours, _ := canonical.CutHeader(f.Data); !w.Missing() && len(ours) == 0 &&
		(f.Marker != "" || path.Ext(f.Path) == ".go") {
		header, old := canonical.CutHeader(unix(w.Old))
		if canonical.Equal(f.Path, old, f.Data) {
			return nil, nil
		}
		w.Data = slices.Concat(header, f.Data)
	}
	return w, nil
}

// compareSum compares a file with its hash from an earlier run. It returns nil if they match, or if
// the file exists and sum is "", which means that the hash is unknown.
func compareSum(dir Dir, name, sum string) (*Write, error) {
	if !dir.Reaches(name) {
		return nil, nil
	}
	w, err := current(dir, name)
	if err != nil {
		return nil, err
	}
	if _, old := canonical.CutHeader(w.Old); !w.Missing() && (sum == "" || Hash(old) == sum) {
		return nil, nil
	}
	w.sum = true
	return w, nil
}

// current returns a Write with the present contents and permissions of a file, which may be
// missing. It returns an error if something else, such as a directory, is in the way.
func current(dir Dir, name string) (*Write, error) {
	w := &Write{Path: name}
	info, err := dir.Lstat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return w, nil
	case errors.Is(err, syscall.ENOTDIR):
		return nil, fmt.Errorf("%s: is a file, but a directory is needed: move it away",
			dir.Display(firstFile(dir, name)))
	case err != nil:
		return nil, dir.describe(name, err)
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s: %s is in the way of a generated file: move it away",
			dir.Display(name), Kind(info.Mode()))
	}
	w.mode = info.Mode().Perm()
	if err = readable(info); err == nil {
		w.Old, err = dir.ReadFile(name)
	}
	if err != nil {
		return nil, dir.describe(name, err)
	}
	return w, nil
}

// compareStale returns the removal of a file that is no longer generated. It returns nil if the
// file is already gone, or no longer has the marker of generated files.
func compareStale(dir Dir, name string) (*Write, error) {
	info, err := dir.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || !dir.Reaches(name) {
		return nil, nil
	}
	if err != nil {
		return nil, dir.describe(name, err)
	}
	if readable(info) != nil {
		return nil, nil
	}
	old, err := dir.ReadFile(name)
	if err != nil {
		return nil, dir.describe(name, err)
	}
	if !isGenerated(old) {
		return nil, nil
	}
	return &Write{Path: name, Old: old, mode: info.Mode().Perm(), removal: true}, nil
}

// keeps reports whether a path leads to a file of the plan. A file has several paths if there is a
// symbolic link to its directory, or if the file system ignores case.
func (p Plan) keeps(dir Dir, name string) bool {
	leadsThere := func(planned string) bool {
		// The directories must agree too, because a hard link elsewhere can be removed safely.
		return strings.EqualFold(path.Base(planned), path.Base(name)) &&
			isSameFile(dir, planned, name) && isSameFile(dir, path.Dir(planned), path.Dir(name))
	}
	return slices.ContainsFunc(p.Files, func(f File) bool { return leadsThere(f.Path) }) ||
		slices.ContainsFunc(slices.Collect(maps.Keys(p.Sums)), leadsThere)
}

func isSameFile(dir Dir, a, b string) bool {
	one, errA := dir.Stat(a)
	other, errB := dir.Stat(b)
	return errA == nil && errB == nil && os.SameFile(one, other)
}

// firstFile returns the part of the path that is not a directory.
func firstFile(dir Dir, name string) string {
	for parent := path.Dir(name); parent != "."; parent = path.Dir(parent) {
		if info, err := dir.Lstat(parent); err == nil && !info.IsDir() {
			return parent
		}
	}
	return path.Dir(name)
}
