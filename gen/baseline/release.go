package baseline

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/gen/output"
)

// Release is an earlier state of a catalogue.
type Release struct {
	text       *catalogue.Text // nil if there is only its lock
	Model      lock.Model
	migrations []lock.Migration
	files      fs.FS      // the catalogue's directory
	lockedFrom string     // if read from a lock, the file name of its catalogue
	lock       *lock.Lock // nil if it has none
	commit     string     // "" unless it comes from git
}

// HasLock reports whether the release has a lock, which records what was generated for it.
func (r *Release) HasLock() bool { return r.lock != nil }

// place is a directory, on disk or in a git commit, that holds a state of a catalogue.
type place struct {
	prefix string // precedes its file names in messages, such as "main:"
	commit string // "" unless it is in git
	files  fs.FS  // the catalogue's directory
}

// Find returns the baseline that against names: a file, a directory or a git revision, or the
// catalogue's own lock if against is "". It returns nil if the baseline has no such catalogue.
func (b *Branch) Find(ctx context.Context, against, service string) (*Release, error) {
	name := path.Base(b.File)
	if against == "" {
		r, err := place{files: b.FS()}.lockOnly()
		if err == nil && r == nil {
			err = fmt.Errorf("%s not found; choose a baseline, such as --against main",
				lock.Name)
		}
		return r, err
	}
	switch info, err := os.Stat(b.absolute(against)); {
	case err == nil && info.Mode().IsRegular():
		r, err := b.onDisk(filepath.Dir(against)).file(filepath.Base(against))
		// A file such as the executable "main" must not hide the branch of that name.
		if err == nil || !b.isRevision(ctx, against) {
			return r, err
		}
	case err == nil && info.IsDir():
		there := b.onDisk(filepath.Join(against, b.Within))
		if _, err := fs.Stat(there.files, name); !errors.Is(err, fs.ErrNotExist) {
			return there.release(name)
		}
		if there.lockOf(service) != nil {
			return there.lockOnly()
		}
		if b.Within != "" && !b.isRevision(ctx, against) {
			return nil, nil // The service is new in the tree.
		}
	}
	return b.revision(ctx, against, name, service)
}

// file reads a catalogue or a lock, whatever its name.
func (p place) file(name string) (*Release, error) {
	data, err := p.read(name)
	if err != nil {
		return nil, err
	}
	if l, err := lock.Parse(data); err == nil && l.Model.Service != "" {
		return p.lockedRelease(l), nil
	}
	if name == lock.Name && len(data) > 0 {
		return p.lockOnly()
	}
	return p.release(name)
}

func (b *Branch) onDisk(dir string) place {
	return place{
		prefix: strings.TrimPrefix(filepath.ToSlash(filepath.Clean(dir))+"/", "./"),
		files:  output.DirFS(b.absolute(dir)),
	}
}

// release reads a catalogue and the lock beside it.
func (p place) release(name string) (*Release, error) {
	data, err := p.read(name)
	if err != nil {
		return nil, err
	}
	r := &Release{text: catalogue.Read(p.prefix+name, data, p.files), files: p.files}
	r.commit = p.commit
	locked, err := p.lockOnly()
	if err != nil {
		return nil, err
	}
	if locked != nil {
		r.Model, r.migrations, r.lock = locked.Model, locked.migrations, locked.lock
	}
	c, list := r.text.ParseReleased()
	switch {
	case c != nil:
		c.KeepRemoved(r.Model.Definitions())
		m := lock.Normalise(c)
		compat.NoteRemovals(r.Model, m)
		m.Removed, m.Announces = r.Model.Removed, r.Model.Announces
		if r.Model.SharedAllKeys() {
			m.TenantKeys = false
		}
		r.Model = m
	case locked == nil || locked.lockedFrom != name: // Only its own lock can stand in for it.
		return nil, fmt.Errorf("cannot compare with %s, which has errors: line %d: %s",
			r.text.Name, list[0].Pos.Line, list[0].Message)
	}
	return r, nil
}

// read returns a file. Its error names the file.
func (p place) read(name string) ([]byte, error) {
	data, err := fs.ReadFile(p.files, name)
	if err != nil {
		return nil, fmt.Errorf("%s%s: %w", p.prefix, name, output.Reason(err))
	}
	return data, nil
}

// lockOnly reads the lock. It returns nil if there is none, or none with a model.
func (p place) lockOnly() (*Release, error) {
	data, err := p.read(lock.Name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	l, err := lock.Parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s%w", p.prefix, err)
	}
	if l.Model.Service == "" {
		return nil, nil
	}
	return p.lockedRelease(l), nil
}

func (p place) lockedRelease(l *lock.Lock) *Release {
	return &Release{
		Model: l.Model, migrations: l.Migrations, files: p.files, lockedFrom: l.Catalogue,
		lock: l, commit: p.commit,
	}
}
