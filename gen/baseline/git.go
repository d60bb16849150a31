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

	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/gen/remote"
)

// revision returns the catalogue as it was in a git revision, or nil if it did not exist. If the
// revision has no file at the same path, the catalogue may have moved since. revision then looks
// for a catalogue of the same service whose old path no longer exists in the working tree.
func (b *Branch) revision(ctx context.Context, ref, name, service string) (*Release, error) {
	here := remote.Repository(filepath.Dir(b.Path))
	commit, err := here.Commit(ctx, ref)
	switch {
	case errors.Is(err, remote.ErrNoRepository), errors.Is(err, remote.ErrNoRevision):
		return nil, fmt.Errorf("--against %s: not a file or a directory with a catalogue, and %w",
			ref, err)
	case err != nil:
		return nil, fmt.Errorf("--against %s: %w", ref, err)
	}
	out, err := here.Git(ctx, "rev-parse", "--show-prefix", "--show-cdup")
	if err != nil {
		return nil, err
	}
	dir, top, _ := strings.Cut(strings.TrimSuffix(string(out), "\n"), "\n")
	in := func(dir string) place {
		return place{prefix: ref + ":" + dir, commit: commit, files: here.Files(ctx, commit, dir)}
	}
	if _, err := fs.Stat(in(dir).files, name); err == nil {
		return in(dir).release(name)
	}
	out, err = here.Git(ctx, "ls-tree", "-r", "-z", "--name-only", "--full-tree", commit)
	if err != nil {
		return nil, err
	}
	for file := range strings.SplitSeq(string(out), "\x00") {
		if path.Base(file) != lock.Name {
			continue
		}
		dir := strings.TrimSuffix(file, lock.Name)
		l := in(dir).lockOf(service)
		if l == nil {
			continue
		}
		then := filepath.Join(filepath.Dir(b.Path), top, dir, l.Catalogue)
		if _, err := os.Stat(then); err != nil {
			return in(dir).release(l.Catalogue)
		}
	}
	return nil, nil
}

// lockOf returns the lock in p if it belongs to service. It returns nil if the lock is missing,
// unreadable or another service'b.
func (p place) lockOf(service string) *lock.Lock {
	data, err := fs.ReadFile(p.files, lock.Name)
	if err != nil {
		return nil
	}
	l, err := lock.Parse(data)
	if err != nil || l.Model.Service != service {
		return nil
	}
	return l
}

func (b *Branch) isRevision(ctx context.Context, ref string) bool {
	_, err := remote.Repository(filepath.Dir(b.Path)).Commit(ctx, ref)
	return err == nil
}
