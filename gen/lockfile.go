package gen

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"

	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/gen/output"
)

// readLock reads the lock of the last run. It returns an error if the lock belongs to another
// catalogue: two in one directory would remove each other's files.
func (in Input) readLock() (*lock.Lock, error) {
	data, err := fs.ReadFile(in.Dir, lock.Name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", lock.Name, output.Reason(err))
	}
	old, err := lock.Parse(data)
	if err != nil {
		return nil, err
	}

	name := path.Base(in.File)
	if old.Catalogue != "" && old.Catalogue != name {
		return nil, fmt.Errorf("%s: it belongs to %s, and a directory can hold only one "+
			"catalogue: move %s elsewhere or, if it was renamed, change the name in the lock",
			lock.Name, old.Catalogue, name)
	}
	return old, nil
}

// addLock adds the lock to the plan, and the removal of files that only the last run generated.
func (g *generator) addLock() error {
	slices.SortFunc(g.plan.Files, func(a, b output.File) int { return cmp.Compare(a.Path, b.Path) })
	for _, name := range sortedKeys(g.old.Files) {
		_, isPlanned := g.next.Files[name]
		if !isPlanned && !g.hasOwnAttributes(name) && !g.isOthersFile(name) {
			g.plan.Stale = append(g.plan.Stale, name)
		}
	}

	data, err := g.next.Encode()
	if err != nil {
		return err
	}
	g.plan.Lock = output.File{Path: lock.Name, Data: data}

	before, err := fs.ReadFile(g.Dir, lock.Name)
	if err == nil && (output.Same(before, data) || g.old.Same(g.next)) {
		// Keep an equivalent lock, even if it has an older format or a merge has reordered it.
		g.plan.Lock.Data = before
		return nil
	}
	g.plan.Begun, err = g.interimLock().Encode()
	return err
}

// interimLock returns the lock that is on disk while the other files are being moved. It is the
// last run's lock with the new files added, so they are known to be generated even if this run is
// killed and the catalogue then changes. A moved migration is listed twice: its new path first, and
// then its old path.
func (g *generator) interimLock() *lock.Lock {
	l := *g.next
	l.Model = g.old.Model
	l.Files = maps.Clone(g.next.Files)
	maps.Copy(l.Files, g.old.Files)

	l.FormerEvents = slices.Concat(g.old.FormerEvents, g.next.FormerEvents)
	slices.Sort(l.FormerEvents)
	l.FormerEvents = slices.Compact(l.FormerEvents)

	l.Migrations = slices.Clone(g.old.Migrations)
	for _, m := range slices.Backward(g.next.Migrations) {
		isOld := func(o lock.Migration) bool {
			return o.Feature == m.Feature && o.Version == m.Version && o.File != m.File
		}
		if slices.ContainsFunc(g.old.Migrations, isOld) {
			l.Migrations = slices.Insert(l.Migrations, 0, m)
		}
	}

	if g.old.SQL != g.next.SQL {
		l.SQL = "" // sqlc's files on disk may come from either run, so they cannot be reused
	}
	return &l
}
